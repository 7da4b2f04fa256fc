package decide

import (
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file decides the requests that concern a drain. A caller repeats its request until it succeeds: the first that
// finds the record free begins the drain, and the first that finds the member drained reserves its absence.

// afterDrain is how long an ended drain or restart affects later drains: it keeps the place of a rollback, and its
// failure reaches callers that name no predecessor. It is wall-clock time, so no guarantee of safety rests on it.
const afterDrain = time.Minute

// Drains reports whether a drain of member is in progress.
func (v *View) Drains(member string) bool {
	r := v.Run.Restart
	return r.InProgress() && situation.DrainedMember(r) == member
}

// BeginDrain returns the run with drain in progress, or a refusal. follows is the ID of an earlier drain or restart
// whose outcome the caller already knows: see api.DrainOptions.
func (v View) BeginDrain(drain tracking.Restart, follows string) (*runstate.Run, error) {
	// First the refusals that no wait can remove.
	if err := v.failedPredecessor(follows); err != nil {
		return nil, err
	}
	if err := v.requireMembers(drain.Named); err != nil {
		return nil, err
	}

	member := situation.DrainedMember(&drain)
	if err := v.Rules().checkDrain(&drain); err != nil {
		return nil, err
	}

	if v.rollbackPrecedesNextDrain() {
		return nil, drainPending("", "a rollback was requested, and goes first")
	}

	// A busy member lets this one go first. Its caller keeps asking, and so begins its drain again later.
	if v.busyMemberYields() && v.Run.Restart.Drain {
		v.Run = v.WithdrawDrain(member + " goes first").Run
	}

	next, err := v.BeginRestart(drain)
	if err != nil {
		return nil, v.AsDrainRefusal(err)
	}

	// Refuse the drain unless the other members can spare this one now. A drain that had to wait would keep the
	// operator from draining the very member that it waits for.
	v.Run = *next
	if err := v.drainGate(member); err != nil {
		return nil, err
	}
	return next, nil
}

// rollbackPrecedesNextDrain reports whether a rollback was requested during the last drain, which has only just ended.
// The next drain then waits briefly, so that the rollback can start.
func (v *View) rollbackPrecedesNextDrain() bool {
	last := v.Run.Restart
	justEnded := last != nil && !last.InProgress() && v.Now.Sub(last.Ended).Abs() < afterDrain
	return justEnded && last.RollbackWaits && !v.Committed()
}

// failedPredecessor returns a refusal if a new drain must not begin, because the last drain or restart has failed. This
// keeps a patch that has broken one machine from reaching the next.
//
// follows is the ID of an earlier drain or restart whose outcome the caller already knows, or "".
func (v *View) failedPredecessor(follows string) error {
	// A drain has failed if its member has left the cluster instead of returning.
	holder := v.Holder()
	if _, listed := v.MemberOf(holder); holder != "" && !listed {
		wait := v.holderWait()
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  wait.Reason,
			Member:  wait.Member,
			Message: wait.Message,
			Remedy:  wait.Do,
		}
	}

	last := v.Run.Restart
	if last == nil || last.InProgress() || situation.RestartSucceeded(last) {
		return nil
	}
	if follows == last.ID {
		return nil // the caller knows of this failure
	}
	if follows == "" && v.Now.Sub(last.Ended).Abs() >= afterDrain {
		return nil // for a caller that names no predecessor, the failure has expired
	}

	// The caller may have overlooked the failure.
	refusal := refuseDrainAfterFailure(last)
	if follows == "" {
		refusal.Message += "; drains are refused for a minute, unless follows is " + last.ID
	}
	return refusal
}

// refuseDrainAfterFailure returns the refusal of a drain that follows last, a failed or cancelled drain or restart.
func refuseDrainAfterFailure(last *tracking.Restart) *api.Refusal {
	refusal := &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.RestartFailed,
		Member:  situation.DrainedMember(last),
		Message: "the " + situation.RestartName(last) + " has ended: " + last.Result,
		Remedy:  last.Do,
	}
	if last.Wish == tracking.Cancel {
		refusal.Reason = reasons.Cancelled
		refusal.Remedy = "repeat the drain if it is still wanted"
	}
	return refusal
}

// AsDrainRefusal turns err, the refusal of a rolling restart, into DrainPending if waiting may remove its cause.
func (v *View) AsDrainRefusal(err error) error {
	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		return err
	}

	switch refusal.Reason {
	case reasons.RestartInProgress, reasons.RunInProgress, reasons.OnTrial, reasons.MemberUnhealthy:
		return drainPending(refusal.Member, refusal.Message)
	case reasons.QuorumAtRisk:
		// Waiting helps only if the cluster can spare a member once those that are down have returned.
		down := v.UnhealthyExcept(v.Self)
		if len(down) > 0 && len(v.Rules().Indispensable()) == 0 {
			return drainPending(down[0], refusal.Message+"; no answer from "+NameMembers(down))
		}
	}
	return err
}

// drainPending returns the refusal that asks the caller of a drain to repeat its request. cause is the member that the
// drain waits for, if there is one.
func drainPending(cause, message string) error {
	return &api.Refusal{
		Kind:    api.Busy,
		Reason:  reasons.DrainPending,
		Member:  cause,
		Message: message,
		Remedy:  "do not stop the member yet; repeat the request",
	}
}

// drainGate returns a refusal unless the others can spare member.
func (v *View) drainGate(member string) error {
	if v.Rules().isDownForDrain(member) {
		return drainPending(member, member+" does not answer")
	}
	if v.Leader() == "" {
		return drainPending("", "no leader is known")
	}

	if wait := v.viewForRestartGates(member).admissionGate(member); wait != nil {
		return pendingOn(wait)
	}
	return nil
}

// pendingOn returns the refusal of a drain that is held up by w.
func pendingOn(w *tracking.Waiting) error {
	if len(w.Because) > 0 {
		return drainPending(w.Because[0], w.Message)
	}
	return drainPending(w.Member, w.Message)
}

// ReserveDrain returns the run in which the absence of member, whose drain is in progress, is reserved. It returns nil
// if that was done before, and a refusal if the member may not stop now.
func (v *View) ReserveDrain(member string) (*runstate.Run, error) {
	if v.restartIsOvertaken() || v.Run.GoesBack() {
		return nil, drainPending("", "a run is in progress, or the fleet is halted")
	}
	if err := v.failedPredecessor(""); err != nil {
		return nil, err
	}

	drain := v.Run.Restart
	if !situation.OutOfRotation(drain, member) {
		return nil, v.drainProgress(member) // the member may not stop while it is in service
	}

	// A repeated request passes the gate again, since another member may have failed meanwhile.
	if err := v.drainGate(member); err != nil {
		return nil, err
	}

	// The member must still run the process that was drained (OldBoot).
	if v.currentBoot(member) != drain.Turn.OldBoot {
		return nil, drainPending(member, member+" has not confirmed that it is still drained")
	}

	// Only the member of the current drain can hold a reservation, so any holder is this member.
	if v.Holder() != "" {
		return nil, nil // an earlier request has made the reservation
	}

	// The member is permitted to stop, without a deadline.
	step := v.moveRestart(tracking.Restarting, func(t *tracking.Turn) { t.Confirm = noDeadline })
	step.Run.Restart.Reserved = v.Now

	// The same write records what the drain waits for from now on.
	reserved := *v
	reserved.Run = step.Run
	step.Run.Restart.Waiting = reserved.holderWait()
	return &step.Run, nil
}

// drainProgress returns the refusal that says what the drain of member waits for, while that member is in service.
func (v *View) drainProgress(member string) error {
	if v.Holder() != "" {
		return drainPending(member, member+" has restarted since its last drain, and has yet to stay healthy")
	}
	if wait := v.Run.Restart.Waiting; wait != nil {
		return pendingOn(wait)
	}
	return DrainBegun(member)
}

// DrainBegun returns the refusal for a drain of member that is making progress.
func DrainBegun(member string) error { return drainPending(member, member+" is leaving service") }

// currentBoot returns the ID of the process that member runs now, or "" if it has not just confirmed that.
func (v *View) currentBoot(member string) string {
	if member == v.Self {
		return v.Boot
	}
	return v.Rules().confirmedBoot(member)
}
