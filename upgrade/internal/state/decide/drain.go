package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A drain is a rolling restart of one member, in which someone else stops the process. Its turn differs in three ways:
//
//   - A Prepared member only fails its health route, and keeps serving.
//   - The caller's request passes the pre-restart gate, rather than the leader: see drain_request.go. A caller that has
//     gone away therefore leaves no reservation, and its drain is withdrawn after drainPatience.
//   - The permission is a reservation, and never lapses, because its holder may stop at any time.

const (
	// drainPatience is how long a drain waits for its turn, and how long a drained member waits for the caller.
	drainPatience = 30 * time.Second

	// noDeadline is the limit of a reserved turn, so that an older library version does not time it out.
	noDeadline = 10 * 365 * 24 * time.Hour
)

// Holder returns the member whose absence is reserved by a drain, or "" if there is none.
func (v *View) Holder() string { return situation.Holder(v.Run.Restart) }

// ownDrain returns the local member's step in its turn t of a drain, once it has left service.
func (v *View) ownDrain(t tracking.Turn) Step {
	isNew := t.OldBoot != v.Boot
	switch {
	case isNew && v.Holder() == "": // the drained process has exited too early, and this one is in service
		return v.revokeRestart()
	case isNew:
		return v.afterRestart(t)
	case v.mustTransfer(v.Self):
		return v.transferInRestart(t)
	}
	return v.reportWait(t, nil)
}

// awaitLoadBalancers returns the local member's step in its turn t of a drain, between the first failure of its health
// route and the end of HealthDelay.
func (v *View) awaitLoadBalancers(t tracking.Turn) Step {
	s := v.reportWait(t, &tracking.Waiting{Reason: reasons.Drained, Member: v.Self, Do: "nothing",
		Message: v.Self + " fails its health route, and waits for load balancers to notice (HealthDelay)"})
	s.Wait = v.Local.Restart.WarningLeft
	return s
}

// failsHealthRoute reports whether the record shows that a drain has made member fail its health route.
func (v *View) failsHealthRoute(member string) bool {
	r := v.Run.Restart
	if !v.Drains(member) || r.Turn == nil {
		return false
	}

	inHealthDelay := r.Turn.Waiting != nil && r.Turn.Waiting.Reason == reasons.Drained
	return inHealthDelay || situation.OutOfRotation(r, member)
}

// awaitHolder returns the leader's step while an absence is reserved. It ends the drain once the member is back, and
// until then records what the drain waits for.
func (v *View) awaitHolder() Step {
	if !v.Leads() {
		return Step{}
	}

	t := v.Run.Restart.Turn
	if t.State != tracking.Accepted || !v.Healthy(t.Member) {
		return v.restartWaits(v.holderWait())
	}

	s := v.endDrain("", t.Member+" has restarted, and is back in service", "")
	finishTurn(s.Run.Restart)
	return s
}

// holderWait returns what the drain waits for while an absence is reserved.
func (v *View) holderWait() *tracking.Waiting {
	r := v.Run.Restart
	holder := r.Turn.Member
	w := &tracking.Waiting{Member: holder, Since: v.Now}

	switch _, listed := v.MemberOf(holder); {
	case !listed:
		w.Reason = reasons.DrainLost
		w.Message = holder + " was drained, and was evicted or removed before it returned; no other member is drained"
		w.Do = "repair the machine of " + holder + ", and start it; or, if it is permanently lost, run cancel"
	case situation.DrainOverdue(r, v.Now):
		w.Reason = reasons.DrainOverdue
		w.Message = fmt.Sprintf("%s has not returned within %s of its drain", holder, formatDuration(r.Rules.MemberTimeout))
		w.Do = "reboot or repair the machine of " + holder + "; or, if it is not going to stop or return, run cancel"
	default:
		w.Reason = reasons.Drained
		w.Message = holder + " is drained, and counts as down until it has restarted and is healthy"
		w.Do = "reboot the machine of " + holder + ", or return it to service with cancel"
	}
	return w
}

// WithdrawDrain returns the step that ends a drain without a reservation. Nothing has gone wrong and nothing may stop,
// so the commands that wait for that drain continue.
func (v *View) WithdrawDrain(why string) Step {
	s := v.endDrain("", "withdrawn, because "+why, "")
	s.Run.Restart.Turn = nil
	return s
}

// cancelDrain returns the step that ends a cancelled drain, with or without a reservation.
func (v *View) cancelDrain() Step {
	result := "cancelled" + By(v.Run.Restart.CancelledBy)
	holder := v.Holder()
	if holder == "" {
		s := v.endDrain(reasons.Cancelled, result+"; the member stays in service", "")
		s.Run.Restart.Turn = nil
		return s
	}

	if v.Run.Restart.Turn.State == tracking.Restarting && v.Healthy(holder) {
		result += "; " + holder + " returns to service, but may still stop: make sure that its reboot is called off"
	} else {
		result += "; the absence of " + holder + " is no longer reserved"
	}
	return v.endDrain(reasons.Cancelled, result, "")
}

// endDrain returns the step that ends the drain with the given result. An empty reason means that it has not failed.
func (v *View) endDrain(reason, result, remedy string) Step {
	return v.editRestart(func(r *tracking.Restart) {
		r.Status = tracking.Finished
		if reason != "" {
			r.Status = tracking.Failed
		}

		r.Ended = v.Now
		r.Waiting = nil
		r.Reason = reason
		r.Result = result
		r.Do = remedy
	})
}

// Reservation returns the drain that a new rollback must carry along, or nil if no absence is reserved.
func (v *View) Reservation() *tracking.Restart {
	if v.Holder() == "" {
		return nil
	}

	r := *v.Run.Restart
	r.RollbackWaits = false
	return &r
}

// rollsBackBesideHolder reports whether a run is in progress beside a reservation. That run is a rollback, and counts
// the holder as down.
func (v *View) rollsBackBesideHolder() bool {
	return v.Holder() != "" && v.Run.Status == tracking.Working
}

// blameHolder adds the holder of a reservation to w, the wait at a gate of a rollback, if too few members are up.
func (v *View) blameHolder(w *tracking.Waiting) *tracking.Waiting {
	holder := v.Holder()
	tooFew := w.Reason == reasons.QuorumAtRisk || w.Reason == reasons.TooManyDown
	if _, listed := v.MemberOf(holder); !listed || !tooFew || !v.rollsBackBesideHolder() {
		return w
	}

	if !slices.Contains(w.Because, holder) {
		w.Because = append(w.Because, holder)
	}
	w.Message += "; " + holder + " is drained"
	w.Do += "; or, if " + holder + " is not going to stop, return it to service with cancel"
	return w
}
