package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// A member that the analysis has rolled back may be deferred, which gives it a second turn before the leader's.

// deferred reports whether a member was rolled back by canary analysis, and was promised a second turn.
func (v *View) deferred(id string) bool { return slices.Contains(v.Run.Analyzed().Deferred, id) }

// mayDefer reports whether the member of turn may get a second turn instead of failing the run. Only a member that
// canary analysis has rolled back qualifies. deferredFirst counts the other failed turns that are about to be deferred.
func (v *View) mayDefer(turn tracking.Turn, deferredFirst int) bool {
	rolledBack := turn.State == tracking.TurnFailed && turn.Reason == reasons.PutBack
	if !rolledBack || turn.Verdict != tracking.VerdictFailed {
		return false
	}

	// A run allows one such member, plus one per hundred members: an unrelated outage that coincides with a restart
	// looks like a bad release, and large runs occasionally meet one.
	allowance := min(1+len(v.Members)/limits.SecondTurnOneIn, MaxListed)
	used := len(v.Run.Analyzed().Deferred) + deferredFirst
	if used >= allowance {
		return false
	}

	if v.deferred(turn.Member) {
		return false // this was its second turn
	}
	if v.HoldsQuorum(turn.Member) || v.Run.Wish == tracking.Cancel {
		return false // a voter of a quorum gets no second turn, and a cancelled run grants no more turns
	}
	return !v.isCanary(v.Run) // a failed canary always aborts the upgrade
}

// deferTurn removes turn, which has failed canary analysis, and schedules a second turn for its member at the end of
// the run, in case an unrelated outage caused the failure.
func (v *View) deferTurn(turn tracking.Turn) Step {
	step := v.dropTurn(turn.Member, "member.deferred", "gets a second turn at the end of the run: "+turn.Text)

	state := step.Run.Analyzed()
	state.Deferred = append(slices.Clip(state.Deferred), turn.Member)
	step.Run.Analysis = state

	v.endInWave(&step.Run)
	return step
}

// deferredLast filters due, the members that await a turn, so that those which have failed canary analysis get their
// second turn last: it omits them unless no others are left.
func (v *View) deferredLast(due []string) []string {
	if len(v.Run.Analyzed().Deferred) == 0 {
		return due
	}
	if others := slices.DeleteFunc(slices.Clone(due), v.deferred); len(others) > 0 {
		return others
	}
	return due
}
