package forecast

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// TimeLeft estimates the remaining duration of the run, excluding pauses and waits. It returns 0 if the run is not in
// progress, is cancelled, or awaits evidence. waves is the result of [Waves].
func TimeLeft(v *decide.View, waves *api.Waves) time.Duration {
	if v.Run.Status != tracking.Working || v.Run.Wish == tracking.Cancel || awaitsEvidence(v) {
		return 0
	}

	// Count the remaining turns in full.
	perTurn := turnTime(v, v.Run.Rules)
	var left time.Duration
	if waves != nil {
		left = waves.Left
	} else {
		left = perTurn * time.Duration(len(dueMembers(v)))
	}
	if leaderTrialAhead(v) {
		left += v.Run.Rules.MinHealthy // a lower bound: like a canary's trial, it takes longer under traffic
	}

	// The active turns were counted in full, so the time that they have spent is subtracted.
	spent := min(perTurn, longestUnfinishedTurn(v))

	// Their canary analysis may outlast the rest of a normal turn. That overrun is added.
	overrun := max(0, longestAnalysisLeft(v)-(perTurn-spent))
	return max(0, left-spent) + overrun
}

// awaitsEvidence reports whether canary analysis prolongs a trial until it has more evidence. The limit of that wait is
// no estimate, because the next few requests usually end it.
func awaitsEvidence(v *decide.View) bool {
	for _, turn := range v.Run.Turns {
		if turn.State == tracking.Rejoining && v.HasRejoinReport(turn) && v.Reports[turn.Member].Rejoin.Awaits != "" {
			return true
		}
	}
	return false
}

// longestUnfinishedTurn returns the age of the oldest turn that is neither accepted nor failed, or 0 if there is none.
func longestUnfinishedTurn(v *decide.View) (age time.Duration) {
	for _, turn := range v.Run.Turns {
		if turn.State != tracking.Accepted && turn.State != tracking.TurnFailed {
			age = max(age, v.Now.Sub(turn.Began))
		}
	}
	return age
}

// longestAnalysisLeft returns the time until canary analysis has ended on all rejoining members.
func longestAnalysisLeft(v *decide.View) (left time.Duration) {
	for _, turn := range v.Run.Turns {
		if turn.State == tracking.Rejoining && v.HasRejoinReport(turn) {
			left = max(left, v.Reports[turn.Member].Rejoin.AnalyzedUntil.Sub(v.Now))
		}
	}
	return left
}

// leaderTrialAhead reports whether the run has yet to test the new binary in the leader's role, which adds to the
// estimate of the remaining time.
func leaderTrialAhead(v *decide.View) bool {
	if slices.ContainsFunc(v.Run.Turns, v.AwaitsLeader) {
		return true
	}
	if v.Run.Status != tracking.Working || !decide.HasLeaderTrial(&v.Run) {
		return false
	}
	if !v.Rules().Replicates() || v.HasNoSecondVoter() {
		return false
	}

	// The leader goes last, so the trial takes place in its turn.
	leader := v.Leader()
	return leader != "" && !v.Finished(leader)
}

// turnTime estimates the duration of a turn: the mean of this run's turns, or else of the members' last turns, and at
// least MinHealthy.
func turnTime(v *decide.View, rules tracking.Rules) time.Duration {
	var thisRun, earlierRuns meanDuration
	for _, member := range v.Members {
		lastTurn := v.Reports[string(member.ID)].Last
		if lastTurn == nil {
			continue
		}

		if lastTurn.Run == v.Run.ID {
			thisRun.add(lastTurn.Took)
		} else {
			earlierRuns.add(lastTurn.Took)
		}
	}

	estimate := thisRun.value()
	if estimate == 0 {
		estimate = earlierRuns.value()
	}
	return max(estimate, rules.MinHealthy)
}

// A meanDuration accumulates durations for their mean.
type meanDuration struct {
	sum   time.Duration
	count int
}

func (m *meanDuration) add(d time.Duration) {
	m.sum += d
	m.count++
}

// value returns the mean, or 0 if nothing was added.
func (m *meanDuration) value() time.Duration {
	if m.count == 0 {
		return 0
	}
	return m.sum / time.Duration(m.count)
}
