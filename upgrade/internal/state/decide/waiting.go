package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// WaitOf returns the recorded wait reason that concerns member, or nil if there is none.
func (v *View) WaitOf(member string) *tracking.Waiting {
	if w := v.Run.Waiting; w != nil && w.Member == member {
		return w
	}
	if t := v.Run.Turn(member); t != nil {
		return t.Waiting
	}
	return nil
}

// recordWait returns the step that records wait as the reason why the run is waiting. If it is already recorded, the
// step only waits.
func (v *View) recordWait(wait *tracking.Waiting) Step {
	recorded := v.waitReplacedBy(wait)
	if repeatsWait(recorded, wait) {
		return Step{Wait: v.nextTurnDeadline()} // there is nothing new to write
	}

	// The wait starts now, unless it only updates the recorded one, whose start time then stays.
	wait.Since = v.Now
	if continuesWait(recorded, wait) {
		wait.Since = recorded.Since
	}

	run := v.Draft()
	turn := run.Turn(wait.Member)
	if turn == nil {
		run.Waiting = wait // the wait belongs to no turn
		return writeRun(run)
	}

	// By default, a wait in a turn lasts until that turn times out.
	if wait.Until.IsZero() {
		wait.Until = v.Now.Add(turn.Budget - v.Local.Spent[wait.Member])
		wait.Owner = "the run's timeout for " + wait.Member
	}

	storeWaitOfTurn(&run, turn, wait)
	return writeRun(run)
}

// recordOwnWaitOnce is like recordWait for the local member's turn, but ignores a new message for the same reason. The
// text of a hook may change with every call.
func (v *View) recordOwnWaitOnce(wait *tracking.Waiting) Step {
	if sameWait(v.WaitOf(v.Self), wait) {
		return Step{Wait: time.Second}
	}
	return v.recordWait(wait)
}

// storeWaitOfTurn stores in run why one of its turns is waiting. A lone turn uses Run.Waiting. Several turns each store
// their own reason, or they would overwrite each other forever, and a member could miss that its restart was refused.
func storeWaitOfTurn(run *runstate.Run, turn *tracking.Turn, wait *tracking.Waiting) {
	if len(run.Turns) > 1 {
		turn.Waiting = wait
		return
	}
	turn.Waiting = nil
	run.Waiting = wait
}

// waitReplacedBy returns the recorded wait reason that wait would replace, or nil if there is none.
func (v *View) waitReplacedBy(wait *tracking.Waiting) *tracking.Waiting {
	if v.Run.Turn(wait.Member) == nil {
		return v.Run.Waiting
	}

	// Each of several turns has its own reason. A turn that is now the only one may still hold it, until the run has
	// a reason again.
	if len(v.Run.Turns) > 1 || v.Run.Waiting == nil {
		return v.WaitOf(wait.Member)
	}
	return v.Run.Waiting
}

// repeatsWait reports whether wait adds nothing to recorded, which may be nil.
func repeatsWait(recorded, wait *tracking.Waiting) bool {
	if recorded == nil {
		return false
	}
	sameCause := recorded.Gate == wait.Gate && recorded.Reason == wait.Reason && recorded.Member == wait.Member
	addsDeadline := recorded.Until.IsZero() && !wait.Until.IsZero()
	return sameCause && recorded.Message == wait.Message && !addsDeadline
}

// continuesWait reports whether wait keeps the start time of recorded, which may be nil.
func continuesWait(recorded, wait *tracking.Waiting) bool {
	if recorded == nil || recorded.Gate != wait.Gate {
		return false
	}
	// At the admission gate, a changing reason must not restart the run's timeout.
	return recorded.Reason == wait.Reason || wait.Gate == GateAdmission
}

// StopRenewal is how often a member records in its turn that its Stop hook is still running. It also resets Turn.Since
// each time, so that leaders and commands of every version measure the restart from the end of Stop.
const StopRenewal = 5 * time.Second

// Stopping reports whether the member of t has recently recorded that its Stop hook is still running. The member is
// then shutting down slowly, and does not count as unreachable.
func (v *View) Stopping(t tracking.Turn) bool {
	return t.Waiting != nil && t.Waiting.Reason == reasons.Stopping && v.Local.InStateFor[t.Member] < 3*StopRenewal
}

// RunWait returns what the run is waiting for according to the record, or nil if it is not waiting.
func (v *View) RunWait() *tracking.Waiting {
	if wait := v.halted(); wait != nil {
		return wait
	}
	return v.Run.WaitsFor()
}
