package decide

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// Waiting returns what the run is waiting for, with the earliest deadline that applies, or nil if it is not waiting.
func (v *View) Waiting() *tracking.Waiting {
	wait := v.halted()
	if wait == nil {
		wait = v.Run.WaitsFor()
	}
	if wait == nil {
		return nil
	}
	turn := v.Run.Turn(wait.Member)
	if turn == nil {
		return wait
	}

	// The turn may end before the recorded deadline. The record must not change, so a copy shows that.
	shown := *wait
	if left, ok := v.lostMemberTimeLeft(*turn); ok {
		shown.Until = v.Now.Add(left)
		shown.Owner = "when the rollback stops waiting for " + turn.Member
		return &shown
	}

	rollbackAt := v.autoRollbackAt(*turn)
	if rollbackAt.IsZero() {
		return wait
	}
	if wait.Until.IsZero() || rollbackAt.Before(wait.Until) {
		shown.Until = rollbackAt
		shown.Owner = rollbackDeadlineText(turn.From)
		return &shown
	}
	return wait
}

// rollbackDeadlineText describes what happens at the deadline of a trial. from is the previous version, or "" if that
// is unknown.
func rollbackDeadlineText(from string) string {
	return "when " + cmp.Or(from, "the previous version") + " is restored, unless the new version is healthy"
}

// autoRollbackAt returns when the member of turn rolls back automatically unless its new binary is healthy. It returns
// the zero time if the deadline is unknown or has passed, or no rollback is possible.
func (v *View) autoRollbackAt(turn tracking.Turn) time.Time {
	// A standalone server counts as restarting from its request on, since no other member can report the restart.
	restartsAlone := turn.State == tracking.Prepared && turn.Asked != "" && v.Standalone()
	restarting := restartsAlone || isRestarting(turn)
	if !restarting || v.stopping(turn) {
		return time.Time{}
	}

	migrated := v.irreversible(turn.Member) && v.runningVersion(turn.Member) != turn.From
	if migrated || v.tooOld(turn.From) {
		return time.Time{} // a rollback is forbidden
	}

	deadline := v.trialDeadline(turn)
	if !deadline.After(v.Now) {
		return time.Time{}
	}
	return deadline
}

// turnDeadline returns the next deadline of turn for the status: its timeout, or the automatic rollback if that comes
// first.
func (v *View) turnDeadline(turn tracking.Turn) time.Time {
	if left, ok := v.lostMemberTimeLeft(turn); ok {
		return v.Now.Add(left)
	}

	timeoutAt := v.turnEnds(turn)
	rollbackAt := v.autoRollbackAt(turn)
	if !rollbackAt.IsZero() && rollbackAt.Before(timeoutAt) {
		return rollbackAt
	}
	return timeoutAt
}

// turnEnds returns when turn times out. Only the coordinator, which runs the timer, knows exactly.
func (v *View) turnEnds(turn tracking.Turn) time.Time {
	latest := v.Now.Add(turn.Budget)
	if v.Leads() || turn.Began.IsZero() {
		return latest.Add(-v.Local.Spent[turn.Member])
	}

	// Other members compute it from the start of the turn, bounded by the recorded budget. That is off by about a
	// minute at most if the record was unreachable for a while.
	estimate := turn.Began.Add(v.Plan.Rules.MemberTimeout)
	earliest := latest.Add(-budgetRewrite - time.Second)
	if estimate.After(latest) {
		return latest
	}
	if estimate.Before(earliest) {
		return earliest
	}
	return estimate
}

// trialDeadline returns the time by which the new binary of turn must be healthy, or the zero time if that is unknown.
func (v *View) trialDeadline(turn tracking.Turn) time.Time {
	// Prefer the deadline that the new process reports.
	if health := v.Reports[turn.Member].Rejoin; health != nil {
		fromNewProcess := health.Run == v.Run.ID && turn.NewBoot != "" && health.Boot == turn.NewBoot
		if fromNewProcess && !health.PutBackAt.IsZero() {
			return health.PutBackAt
		}
	}

	// Otherwise use the limit that the old process recorded.
	if turn.Confirm == 0 {
		return time.Time{}
	}
	return turn.Since.Add(turn.Confirm)
}
