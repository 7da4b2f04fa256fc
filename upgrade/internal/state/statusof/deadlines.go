package statusof

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Waiting returns what the run is waiting for, with the earliest deadline that applies, or nil if it is not waiting.
func Waiting(v *decide.View) *tracking.Waiting {
	wait := v.RunWait()
	if wait == nil {
		return nil
	}
	turn := v.Run.Turn(wait.Member)
	if turn == nil {
		return wait
	}

	// The turn may end before the recorded deadline. The record must not change, so a copy shows that.
	shown := *wait
	if left, ok := v.Rules().LostMemberTimeLeft(*turn); ok {
		shown.Until = v.Now.Add(left)
		shown.Owner = "when the rollback stops waiting for " + turn.Member
		return &shown
	}

	rollbackAt := autoRollbackAt(v, *turn)
	if rollbackAt.IsZero() {
		return wait
	}
	if wait.Until.IsZero() || rollbackAt.Before(wait.Until) {
		shown.Until = rollbackAt
		shown.Owner = decide.RollbackDeadlineText(turn.From)
		return &shown
	}
	return wait
}

// autoRollbackAt returns when the member of turn rolls back automatically unless its new binary is healthy. It returns
// the zero time if the deadline is unknown or has passed, or no rollback is possible.
func autoRollbackAt(v *decide.View, turn tracking.Turn) time.Time {
	// A standalone server counts as restarting from its request on, since no other member can report the restart.
	restartsAlone := turn.State == tracking.Prepared && turn.Asked != "" && v.Standalone()
	restarting := restartsAlone || decide.IsRestarting(turn)
	if !restarting || v.Stopping(turn) {
		return time.Time{}
	}

	migrated := v.Irreversible(turn.Member) && v.RunningVersion(turn.Member) != turn.From
	if migrated || v.TooOldForData(turn.From) {
		return time.Time{} // a rollback is forbidden
	}

	deadline := trialDeadline(v, turn)
	if !deadline.After(v.Now) {
		return time.Time{}
	}
	return deadline
}

// turnDeadline returns the next deadline of turn for the status: its timeout, or the automatic rollback if that comes
// first.
func turnDeadline(v *decide.View, turn tracking.Turn) time.Time {
	if left, ok := v.Rules().LostMemberTimeLeft(turn); ok {
		return v.Now.Add(left)
	}

	timeoutAt := v.TurnEnds(turn)
	rollbackAt := autoRollbackAt(v, turn)
	if !rollbackAt.IsZero() && rollbackAt.Before(timeoutAt) {
		return rollbackAt
	}
	return timeoutAt
}

// trialDeadline returns the time by which the new binary of turn must be healthy, or the zero time if that is unknown.
func trialDeadline(v *decide.View, turn tracking.Turn) time.Time {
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
