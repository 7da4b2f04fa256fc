package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A drain is a rolling restart of one member, in which someone else stops the process. Its turn differs in three ways:
//
//   - A Prepared member only fails its health route, and keeps serving.
//   - The caller's request passes the pre-restart gate, rather than the leader: see drain_permit.go. A caller that has
//     gone away therefore leaves no reservation, and its drain is withdrawn after drainPatience.
//   - The permission is a reservation, and never lapses, because its holder may stop at any time. Only a process that
//     follows a requested stop or a new boot of the machine counts as the holder's return.

const (
	// drainPatience is how long a drain waits for its turn, and how long a drained member waits for the caller.
	drainPatience = 30 * time.Second

	// noDeadline is the limit of a reserved turn, which never times out.
	noDeadline = 10 * 365 * 24 * time.Hour
)

// Holder returns the member whose absence is reserved by a drain, or "" if there is none.
func (v *View) Holder() string { return situation.Holder(v.Run.Restart) }

// ownDrain returns the local member's step in its turn t of a drain, once it has left service.
func (v *View) ownDrain(t tracking.Turn) Step {
	restarted := t.OldBoot != v.Boot
	switch {
	case restarted && v.Holder() == "":
		// The drained process has exited too early, and this one is in service.
		return v.revokeRestart()
	case restarted && v.crashedWhileDrained(t):
		return v.stayDrained()
	case restarted:
		return v.afterRestart(t)
	case v.MustTransferLeadership():
		return v.attemptTransfer(v.reportWait)
	case t.Attempt > 0:
		return v.reportWait(&tracking.Waiting{
			Reason:  reasons.Drained,
			Member:  v.Self,
			Message: v.Self + " has exited, but no request to stop is on record, so it stays drained",
			Do:      "reboot or restart it; or, if that is done, return it to service with cancel",
		})
	}
	return v.reportWait(nil)
}

// crashedWhileDrained reports whether the drained process in turn t has ended with neither a request to stop nor a new
// boot of its machine. The stop that its caller was promised is then still to come.
func (v *View) crashedWhileDrained(t tracking.Turn) bool {
	leaving := v.Leaving()
	known := t.State == tracking.Restarting && leaving.Boot != ""
	return known && !leaving.Stopped && leaving.Machine == v.Local.Restart.Machine
}

// stayDrained returns the next step with which the local process takes the place of the drained one, which has crashed.
// It leaves service first, because a caller that repeats its request is told yes once the turn names this process.
func (v *View) stayDrained() Step {
	local := &v.Local.Restart
	if local.DrainedFor == "" {
		return Step{Do: ActRestartAsk}
	}
	if local.WarningLeft > 0 {
		return Step{Wait: local.WarningLeft}
	}

	step := v.editRestart(func(drain *tracking.Restart) {
		drain.Turn.OldBoot = v.Boot
		drain.Turn.Attempt++
	})
	step.Run.Leaving.Boot = v.Boot
	return step
}

// NoteRequestedStop returns the run with the fact that the drained local member has been asked to stop, or nil if it is
// not drained. routes are those that its next process has to serve.
func (v *View) NoteRequestedStop(routes []runstate.ServedRoute) *runstate.Run {
	if !situation.OutOfRotation(v.Run.Restart, v.Self) {
		return nil
	}

	run := v.Run
	run.Leaving.Stopped = true
	run.Leaving.Routes = routes
	return &run
}

// awaitLoadBalancers returns the local member's step in its turn of a drain, between the first failure of its health
// route and the end of HealthDelay.
func (v *View) awaitLoadBalancers() Step {
	step := v.reportWait(&tracking.Waiting{
		Reason:  reasons.Drained,
		Member:  v.Self,
		Message: v.Self + " fails its health route, and waits for load balancers to notice (HealthDelay)",
		Do:      "nothing",
	})
	step.Wait = v.Local.Restart.WarningLeft
	return step
}

// awaitHolder returns the leader's step while an absence is reserved. It ends the drain once the member is back, and
// until then records what the drain waits for.
func (v *View) awaitHolder() Step {
	if !v.Leads() {
		return Step{}
	}

	turn := v.Run.Restart.Turn
	returned := turn.State == tracking.Accepted && v.Healthy(turn.Member)
	if !returned {
		return v.restartWaits(v.holderWait())
	}

	step := v.closeRestart(notFailed, turn.Member+" has restarted, and is back in service", "")
	finishTurn(step.Run.Restart)
	return step
}

// holderWait returns what the drain waits for while an absence is reserved.
func (v *View) holderWait() *tracking.Waiting {
	drain := v.Run.Restart
	holder := drain.Turn.Member
	_, listed := v.MemberOf(holder)

	wait := &tracking.Waiting{Member: holder, Since: v.Now}
	switch {
	case !listed:
		wait.Reason = reasons.DrainLost
		wait.Message = holder + " was drained, and was evicted or removed before it returned; " +
			"no other member is drained"
		wait.Do = "repair the machine of " + holder + ", and start it; or, if it is permanently lost, run cancel"
	case situation.DrainOverdue(drain, v.Now):
		timeout := FormatDuration(drain.Rules.MemberTimeout)
		wait.Reason = reasons.DrainOverdue
		wait.Message = fmt.Sprintf("%s has not returned within %s of its drain", holder, timeout)
		wait.Do = "reboot or repair the machine of " + holder + "; or, if it is not going to stop or return, run cancel"
	case situation.HeldMember(drain) != "":
		*wait = *drain.Turn.Waiting
	default:
		wait.Reason = reasons.Drained
		wait.Message = holder + " is drained, and counts as down until it has restarted and is healthy"
		wait.Do = "reboot the machine of " + holder + ", or return it to service with cancel"
	}
	return wait
}

// WithdrawDrain returns the step that ends a drain without a reservation. Nothing has gone wrong and nothing may stop,
// so the commands that wait for that drain continue.
func (v *View) WithdrawDrain(why string) Step {
	step := v.closeRestart(notFailed, "withdrawn, because "+why, "")
	step.Run.Restart.Turn = nil
	return step
}

// cancelDrain returns the step that ends a cancelled drain, with or without a reservation.
func (v *View) cancelDrain() Step {
	result := "cancelled" + By(v.Run.Restart.CancelledBy)
	holder := v.Holder()
	if holder == "" {
		step := v.closeRestart(reasons.Cancelled, result+"; the member stays in service", "")
		step.Run.Restart.Turn = nil
		return step
	}

	if situation.HeldMember(v.Run.Restart) != "" {
		wait := v.Run.Restart.Turn.Waiting
		return v.closeRestart(reasons.Cancelled, result+"; "+wait.Message, fixSettings(holder))
	}

	yetToStop := v.Run.Restart.Turn.State == tracking.Restarting && v.Healthy(holder)
	if yetToStop {
		result += "; " + holder + " returns to service, but may still stop: make sure that its reboot is called off"
	} else {
		result += "; the absence of " + holder + " is no longer reserved"
	}
	return v.closeRestart(reasons.Cancelled, result, "")
}
