package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// LocalRestart is what only this process knows about a rolling restart.
type LocalRestart struct {
	Elapsed     time.Duration // Elapsed is the time since the restart last made progress, less any stagger.
	StaggerLeft time.Duration // StaggerLeft is the time until the next turn may be granted.

	DrainedFor  string        // DrainedFor is the ID of the drain for which this process fails its health route, or "".
	WarningLeft time.Duration // WarningLeft is the time until load balancers have noticed that.

	Nonce      string        // Nonce identifies this process's restart request. It is "" unless clients are drained.
	RequestAge time.Duration // RequestAge is the time since that request.

	Failure   *tracking.Waiting // Failure explains why this process could not be replaced.
	Obstacle  *tracking.Waiting // Obstacle is set while the application is busy, or the new process is not ready.
	BusyLimit time.Duration     // BusyLimit is how long the application may stay busy.

	Confirmed   bool          // Confirmed reports whether this is the new process, and has passed the health gate.
	Replayed    time.Duration // Replayed is how long the new process has taken so far, while its replay advances.
	Standby     bool          // Standby reports whether the old process of a hand-over can still take over.
	BeforeStart bool          // BeforeStart reports whether the application has yet to start, in which case it takes no turn.

	Machine string // Machine identifies the boot of this machine, or is "" if the system does not tell.
	Fragile bool   // Fragile is set while a busy member is not ready or is held, and so must restart before any other.

	File      InstalledFile // File is set in this member's turn of a restart with Installed.
	UpToDate  bool          // UpToDate is set throughout such a restart, if this process runs the installed file.
	NoWayBack string        // NoWayBack is the digest of the file in its turn, if that has barred older versions.
}

// An InstalledFile describes the binary at a member's path.
type InstalledFile struct{ Digest, Version string }

// CancelGrace shortens a cancelled restart, since a rollback may be waiting. It limits MinHealthy, and the time from
// the permission until the new process is ready.
const CancelGrace = 10 * time.Second

// mustUndrain reports whether the local member should accept clients again, because the rolling restart for which it
// has drained them will not follow soon.
func (v *View) mustUndrain() bool {
	restart := v.Run.Restart
	local := &v.Local.Restart

	// A member that an operator has drained only fails its health route. That keeps no client waiting, so it lasts as
	// long as the turn.
	if local.DrainedFor != "" {
		return !restart.InProgress() || restart.ID != local.DrainedFor || restart.Turn == nil
	}
	if local.Nonce == "" {
		return false // the member has not drained its clients for a restart
	}

	// Clients are waiting, so serve them again if anything delays the restart.
	turn := restartTurnOf(&v.Run, v.Self)
	if turn == nil || restart.Wish == tracking.Cancel {
		return true
	}

	request := &LocalRequest{
		Nonce:              local.Nonce,
		RequestAge:         local.RequestAge,
		LeaseExpired:       local.RequestAge >= restart.Rules.RestartLease,
		UnansweredRequests: turn.Attempt,
	}
	if turn.State != tracking.Prepared {
		return v.whyNotStop(turn, request) != ""
	}
	return !request.isRecordedIn(turn) || request.isOverdue(turn) || request.LeaseExpired || v.MustTransferLeadership()
}

// ownRestart returns the local member's next step in its turn of a rolling restart.
func (v *View) ownRestart(turn tracking.Turn) Step {
	restart := v.Run.Restart
	local := &v.Local.Restart

	// Only this member knows that a rollback is forbidden, so it records that first.
	if local.NoWayBack != "" && local.NoWayBack != restart.NoWayBack {
		return v.editRestart(func(r *tracking.Restart) { r.NoWayBack = local.NoWayBack })
	}

	// A failed turn ends the restart. A drain whose member is permitted to stop must stay, to keep its reservation.
	if failure := local.Failure; failure != nil && v.Holder() == "" {
		return v.endRestart(failure.Reason, failure.Message, failure.Do)
	}

	if turn.State == tracking.Granted {
		return v.beforeDrain()
	}
	if restart.Drain {
		return v.ownDrain(turn)
	}
	if turn.State == tracking.Prepared {
		// Wait for the leader's answer, even if this process has withdrawn its request. That keeps clients from being
		// drained again while no leader listens.
		return Step{Wait: 100 * time.Millisecond}
	}

	// The leader has permitted the restart.
	if turn.OldBoot != v.Boot { // this is already the new process
		return v.afterRestart(turn)
	}
	if local.Nonce != "" { // this is the old process, and its request is still pending
		return Step{Do: ActRestart}
	}

	// This is the old process, and it has withdrawn the request that the leader permitted.
	return v.handleLapsedRestartPermission(turn)
}

// handleLapsedRestartPermission returns the local member's step if its turn in a rolling restart permits a request that
// the member has withdrawn. The turn ends or starts over.
func (v *View) handleLapsedRestartPermission(turn tracking.Turn) Step {
	if v.Run.Restart.Wish == tracking.Cancel {
		return v.revokeRestart()
	}
	if turn.Attempt >= MaxAttempts {
		cause := v.Self + " keeps running: its permission to restart lapsed repeatedly"
		remedy := "make sure that the leader is stable and reaches the record; then run restart again"
		return v.endRestart(reasons.RestartFailed, cause, remedy)
	}
	return v.moveRestart(tracking.Granted, func(next *tracking.Turn) {
		next.Attempt++
		WithdrawRequest(next)
	})
}

// beforeDrain returns the local member's step in its granted turn of a rolling restart. It waits while the application
// is busy, transfers leadership if necessary, and then drains and requests the restart.
func (v *View) beforeDrain() Step {
	// The leader goes last, and this member may have been elected since its grant.
	if v.Leads() {
		if next, _ := v.nextToRestart(); next != v.Self {
			return v.revokeRestart()
		}
	}

	local := &v.Local.Restart
	if local.Obstacle != nil {
		return v.awaitOwnObstacle()
	}
	if v.Run.Restart.Installed && local.File.Digest == v.Local.Digest {
		// This process already runs the installed file.
		return v.editRestart(func(r *tracking.Restart) {
			finishTurn(r)
			r.Skipped++
		})
	}
	if v.Local.Committing {
		return v.reportWait(v.commitWait())
	}

	if v.Leader() == "" {
		return Step{Wait: 50 * time.Millisecond} // no leader could answer a request
	}
	if v.MustTransferLeadership() {
		return v.attemptTransfer(v.reportWait)
	}
	if local.WarningLeft > 0 {
		return v.awaitLoadBalancers()
	}
	return Step{Do: ActRestartAsk}
}

// AskRestart returns the run with the drained local member's request for permission to restart. It returns nil if the
// member has lost its turn in the rolling restart id. limit is how long the member may take from the permission until
// it is done, and routes are those that its next process has to serve.
func (v *View) AskRestart(id, nonce string, limit time.Duration, routes []runstate.ServedRoute) *runstate.Run {
	restart := v.Run.Restart
	turn := restartTurnOf(&v.Run, v.Self)
	if turn == nil || restart.ID != id || turn.State != tracking.Granted {
		return nil
	}

	step := v.moveRestart(tracking.Prepared, func(next *tracking.Turn) {
		next.Asked = nonce
		next.OldBoot = v.Boot
		next.Confirm = limit

		// Record which binary the new process must run.
		if restart.Installed {
			next.Digest = v.Local.Restart.File.Digest
			next.From = v.Local.Version
		} else {
			next.Digest = v.Local.Digest
		}
	})
	step.Run.Leaving = runstate.Leaving{Boot: v.Boot, Machine: v.Local.Restart.Machine, Routes: routes}
	return &step.Run
}

// NoteRestartStop returns the run with w, the wait for the local member's Stop hook, in the turn that was permitted for
// the request nonce. It returns nil if there is no such turn, or it already has that wait.
func (v *View) NoteRestartStop(nonce string, w *tracking.Waiting) *runstate.Run {
	turn := restartTurnOf(&v.Run, v.Self)
	if turn == nil || turn.Answer != nonce || turn.Waiting != nil {
		return nil
	}

	step := v.editRestart(func(r *tracking.Restart) {
		r.Turn.Waiting = w
		r.Waiting = w
	})
	return &step.Run
}

// reportWait returns the step that records the reason wait, which may be nil, in the local member's turn of a rolling
// restart. The leader copies it into the restart.
func (v *View) reportWait(wait *tracking.Waiting) Step {
	if sameWait(v.Run.Restart.Turn.Waiting, wait) {
		return Step{}
	}

	return v.editRestart(func(r *tracking.Restart) {
		r.Turn.Waiting = v.dated(wait)
		r.Turn.Budget = v.Local.Restart.BusyLimit
	})
}
