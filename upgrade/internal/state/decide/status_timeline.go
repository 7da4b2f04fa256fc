package decide

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// maxTimed is the largest cluster whose status includes the times of completed turns.
const maxTimed = 1000

// statusTurn returns the times of a member's turn in this run; nil if it has had none, or they are not known.
func (v *View) statusTurn(id string) *api.StatusTurn {
	if turn := v.Run.Turn(id); turn != nil {
		return v.activeTurnTimes(turn)
	}
	if len(v.Members) > maxTimed {
		return nil
	}

	result := v.TurnResult(id)
	if result == nil || result.Began.IsZero() {
		return v.loggedTurn(id)
	}
	return &api.StatusTurn{
		Began: result.Began,
		Left:  result.Left,
		Back:  result.Back,
		Ended: result.Began.Add(result.Took),
	}
}

// activeTurnTimes returns the times of a turn that is still in the run.
func (v *View) activeTurnTimes(turn *tracking.Turn) *api.StatusTurn {
	times := &api.StatusTurn{Began: turn.Began, Left: turn.Left, Back: turn.Back}
	switch turn.State {
	case tracking.Restarting:
		times.Left = cmp.Or(turn.Left, turn.Since)
		times.Back = time.Time{}
	case tracking.TurnFailed:
		if logged := v.loggedTurn(turn.Member); logged != nil {
			return logged
		}
		times.Ended = turn.Since
	}
	return times
}

// loggedTurn reconstructs the times of a member's ended turn from the transcript, or returns nil if the grant is no
// longer there. Failed turns leave no times in the report.
func (v *View) loggedTurn(id string) *api.StatusTurn {
	var times *api.StatusTurn
	for _, line := range v.Run.Log {
		if line.Member != id {
			continue
		}
		switch line.Type {
		case "member.granted":
			times = &api.StatusTurn{Began: line.At, Ended: line.At}
		case "member.discarded", LineBusy:
			times = nil // the member has released its turn
		case "member.data", "member.note", LineWarning, LineCut:
			// These lines are only remarks.
		default:
			if times != nil {
				noteLoggedProgress(times, line)
			}
		}
	}

	// A turn that has failed the run lasted until the run ended.
	if times != nil && v.Run.FailedMember == id && v.Run.Ended.After(times.Ended) {
		times.Ended = v.Run.Ended
	}
	return times
}

// noteLoggedProgress updates the times of a turn from the next line of the transcript that shows its progress.
func noteLoggedProgress(times *api.StatusTurn, line tracking.Line) {
	switch {
	case line.Type == "member.restarting":
		times.Left = line.At
	case line.Type == "member.rejoining" && times.Back.IsZero(): // only the first return counts
		times.Back = line.At
		if times.Left.IsZero() {
			// A standalone server logs no member.restarting, so its last earlier progress stands in.
			times.Left = times.Ended
		}
	case line.Type == LineRolledBack && times.Left.IsZero():
		times.Left = times.Ended // likewise, for a binary that has never rejoined
	}
	times.Ended = line.At
}

// TimeLeft estimates the remaining duration of the run, excluding pauses and waits. It returns 0 if the run is not in
// progress, is cancelled, or awaits evidence. waves is the result of v.StatusWaves.
func (v *View) TimeLeft(waves *api.Waves) time.Duration {
	if v.Run.Status != tracking.Working || v.Run.Wish == tracking.Cancel || v.awaitsEvidence() {
		return 0
	}

	// Count the remaining turns in full.
	perTurn := v.turnTime(v.Run.Rules)
	var left time.Duration
	if waves != nil {
		left = waves.Left
	} else {
		left = perTurn * time.Duration(len(v.due()))
	}
	if v.leaderTrialAhead() {
		left += v.Run.Rules.MinHealthy // a lower bound: like a canary's trial, it takes longer under traffic
	}

	// The active turns were counted in full, so the time that they have spent is subtracted.
	spent := min(perTurn, v.longestUnfinishedTurn())

	// Their canary analysis may outlast the rest of a normal turn. That overrun is added.
	overrun := max(0, v.longestAnalysisLeft()-(perTurn-spent))
	return max(0, left-spent) + overrun
}

// awaitsEvidence reports whether canary analysis prolongs a trial until it has more evidence. The limit of that wait is
// no estimate, because the next few requests usually end it.
func (v *View) awaitsEvidence() bool {
	for _, turn := range v.Run.Turns {
		if turn.State == tracking.Rejoining && v.hasRejoinReport(turn) && v.Reports[turn.Member].Rejoin.Awaits != "" {
			return true
		}
	}
	return false
}

// longestUnfinishedTurn returns the age of the oldest turn that is neither accepted nor failed, or 0 if there is none.
func (v *View) longestUnfinishedTurn() (age time.Duration) {
	for _, turn := range v.Run.Turns {
		if turn.State != tracking.Accepted && turn.State != tracking.TurnFailed {
			age = max(age, v.Now.Sub(turn.Began))
		}
	}
	return age
}

// longestAnalysisLeft returns the time until canary analysis has ended on all rejoining members.
func (v *View) longestAnalysisLeft() (left time.Duration) {
	for _, turn := range v.Run.Turns {
		if turn.State == tracking.Rejoining && v.hasRejoinReport(turn) {
			left = max(left, v.Reports[turn.Member].Rejoin.AnalyzedUntil.Sub(v.Now))
		}
	}
	return left
}
