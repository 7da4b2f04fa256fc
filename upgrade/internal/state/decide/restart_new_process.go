package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file has the steps of the new process in a rolling restart or drain, up to its acceptance. A process that is
// ready but only fails its requests is held: see situation.HeldMember.

// Leaving returns what the old process in the turn of the rolling restart or drain has told its successor. It is zero
// if that process has library version 0.7.0.
func (v *View) Leaving() runstate.Leaving {
	restart := v.Run.Restart
	if restart == nil || restart.Turn == nil || restart.Turn.OldBoot != v.Run.Leaving.Boot {
		return runstate.Leaving{}
	}
	return v.Run.Leaving
}

// WithoutHeldRestart returns v without its rolling restart or drain if that is held, for a request that may be the fix.
// The write that carries the request out then ends the restart, and a refusal leaves it in place.
func (v View) WithoutHeldRestart() View {
	if held := situation.HeldMember(v.Run.Restart); held != "" && v.Healthy(held) {
		v.Run.Restart = nil
	}
	return v
}

// afterRestart returns the step of the new process in a rolling restart. It announces itself in the turn, and marks the
// turn as accepted once it has stayed ready.
func (v *View) afterRestart(turn tracking.Turn) Step {
	// A wrong binary or repeated exits never fail a drain, during which the operator may have installed another
	// package. A failed drain would also end its reservation, and let a second member stop.
	mayFail := !v.Run.Restart.Drain

	// The new process must run the binary that the turn has recorded, or else its fleet's target version.
	runsFleetTarget := v.Rules().isTarget(v.Local.Version)
	if mayFail && turn.Digest != v.Local.Digest && !runsFleetTarget {
		cause := v.Self + " started another binary, of version " + v.Local.Version
		remedy := "find out who has replaced the file on " + v.Self + ", and check the status"
		return v.endRestart(reasons.WrongDigest, cause, remedy)
	}

	// Each new process announces itself in the turn. From the first on, Attempt counts them.
	if turn.NewBoot != v.Boot {
		if turn.NewBoot == "" {
			turn.Attempt = 0
		}
		if mayFail && turn.Attempt >= MaxAttempts {
			cause := fmt.Sprintf("%s exited %d times after its restart", v.Self, turn.Attempt)
			return v.endRestart(reasons.RestartFailed, cause, fixSettings(v.Self))
		}
		return v.moveRestart(tracking.Rejoining, func(next *tracking.Turn) {
			next.NewBoot = v.Boot
			next.Attempt = turn.Attempt + 1
		})
	}

	if turn.State == tracking.Accepted {
		return Step{} // the leader ends the turn
	}
	return v.awaitReadyAfterRestart(turn)
}

// awaitReadyAfterRestart returns the step of a new process that has announced itself in its turn of a rolling restart,
// and is not accepted yet.
func (v *View) awaitReadyAfterRestart(turn tracking.Turn) Step {
	local := &v.Local.Restart

	if v.awaitsOwnRollback() {
		return v.holdGateForRollback()
	}

	// Accept this process once it has passed the health gate, and no old process stands by to take over.
	if local.Confirmed && !local.Standby {
		return v.acceptNewProcess()
	}

	// A log replay that advances gets more time once it has used half of the limit, up to MemberTimeout.
	halfUsed := 2*local.Replayed > turn.Confirm
	if halfUsed && turn.Confirm < v.Run.Restart.Rules.MemberTimeout {
		return v.editRestart(func(r *tracking.Restart) {
			r.Turn.Confirm = min(2*turn.Confirm, r.Rules.MemberTimeout)
		})
	}

	// The restart is cancelled and this process is still not ready, so this process ends the restart. If an old process
	// is on standby, that one takes over and ends the restart instead.
	if v.GivesUpRestart() && !local.Standby {
		return v.endRestart(reasons.Cancelled, local.Obstacle.Message, fixSettings(v.Self))
	}

	step := v.reportWait(local.Obstacle)
	step.Wait = 250 * time.Millisecond
	return step
}

// acceptNewProcess returns the step with which the local process passes the health gate of its restart or drain.
func (v *View) acceptNewProcess() Step {
	step := v.moveRestart(tracking.Accepted, func(*tracking.Turn) {})
	step.Run.Leaving = runstate.Leaving{}

	// No drain has to wait for a rollback that has left this member out, and has no work for it.
	if v.leftOutOfRollback() && !v.owesRollback() {
		step.Run.Restart.RollbackWaits = false
	}
	return step
}

// GivesUpRestart reports whether to stop waiting for the new local process of a rolling restart: the restart is
// cancelled, and the process is still not ready after CancelGrace.
func (v *View) GivesUpRestart() bool {
	local := &v.Local.Restart
	return v.Run.Restart.Wish == tracking.Cancel && local.Obstacle != nil && local.Elapsed >= CancelGrace
}
