package decide

import (
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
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

// BeginDrain returns the run with the drain r in progress, or a refusal. follows is as in api.DrainOptions. A drain that
// could get no turn is refused, because it would keep the member that blocks it from being drained.
func (v View) BeginDrain(r tracking.Restart, follows string) (*tracking.Run, error) {
	if err := v.failedPredecessor(follows); err != nil {
		return nil, err
	}
	if err := v.requireMembers(r.Named); err != nil { // before any wait
		return nil, err
	}

	member := situation.DrainedMember(&r)
	if v.Standalone() && !v.Fleet && !r.Rules.AllowOutage {
		return nil, &api.Refusal{Kind: api.NotReady, Reason: reasons.QuorumAtRisk, Member: member,
			Message: "this is a standalone server, so nothing serves its clients while it is stopped",
			Remedy:  "allow the outage (--allow-outage) if your clients can wait"}
	}

	last := v.Run.Restart
	justEnded := last != nil && !last.InProgress() && v.Now.Sub(last.Ended).Abs() < afterDrain
	if justEnded && last.RollbackWaits && !v.Committed() {
		return nil, drainPending("", "a rollback was requested, and goes first")
	}

	next, err := v.BeginRestart(r)
	if err != nil {
		return nil, v.AsDrainRefusal(err)
	}

	v.Run = *next
	if err := v.drainGate(member); err != nil {
		return nil, err
	}
	return next, nil
}

// failedPredecessor returns a refusal if a drain must not follow the last drain or restart. A patch that has broken one
// machine then takes no other.
func (v *View) failedPredecessor(follows string) error {
	last := v.Run.Restart
	if _, listed := v.MemberOf(v.Holder()); v.Holder() != "" && !listed {
		w := v.holderWait()
		return &api.Refusal{Kind: api.Conflict, Reason: w.Reason, Member: w.Member, Message: w.Message, Remedy: w.Do}
	}
	if last == nil || last.InProgress() || situation.RestartSucceeded(last) || last.ID == follows {
		return nil
	}
	if follows == "" && v.Now.Sub(last.Ended).Abs() >= afterDrain {
		return nil
	}

	no := &api.Refusal{Kind: api.Conflict, Reason: reasons.RestartFailed, Member: situation.DrainedMember(last),
		Message: "the " + situation.RestartName(last) + " has ended: " + last.Result, Remedy: last.Do}
	if last.Wish == tracking.Cancel {
		no.Reason = reasons.Cancelled
		no.Remedy = "repeat the drain if it is still wanted"
	}
	if follows == "" {
		no.Message += "; drains are refused for a minute, unless follows is " + last.ID
	}
	return no
}

// AsDrainRefusal turns err, the refusal of a rolling restart, into DrainPending if waiting may remove its cause.
func (v *View) AsDrainRefusal(err error) error {
	var no *api.Refusal
	if !errors.As(err, &no) {
		return err
	}

	switch no.Reason {
	case reasons.RestartInProgress, reasons.RunInProgress, reasons.OnTrial, reasons.MemberUnhealthy:
		return drainPending(no.Member, no.Message)
	case reasons.QuorumAtRisk:
		if down := v.unhealthyExcept(v.Self); len(down) > 0 && len(v.indispensable()) == 0 {
			return drainPending(down[0], no.Message+"; no answer from "+nameMembers(down))
		}
	}
	return err
}

// drainPending returns the refusal that asks the caller of a drain to repeat its request. cause is the member that the
// drain waits for, if there is one.
func drainPending(cause, message string) error {
	return &api.Refusal{Kind: api.Busy, Reason: reasons.DrainPending, Member: cause, Message: message,
		Remedy: "do not stop the member yet; repeat the request"}
}

// drainGate returns a refusal unless the others can spare member. Outside fleets, that member is asked directly, because
// a membership may take its health from the route that the drain fails.
func (v *View) drainGate(member string) error {
	switch {
	case v.Fleet && !v.Healthy(member):
		return drainPending(member, member+" does not answer")
	case v.leader() == "":
		return drainPending("", "no leader is known")
	}

	w := v.viewForRestartGates(member).admissionGate(member)
	if w == nil {
		return nil
	}
	return pendingOn(w)
}

// pendingOn returns the refusal of a drain that is held up by w.
func pendingOn(w *tracking.Waiting) error {
	if len(w.Because) > 0 {
		return drainPending(w.Because[0], w.Message)
	}
	return drainPending(w.Member, w.Message)
}

// DrainWitnesses returns the members that must confirm their progress before the absence of member is reserved: the
// other voters, and member itself. It returns nil unless that member is drained.
func (v *View) DrainWitnesses(member string) []cluster.Member {
	if v.Fleet || !situation.OutOfRotation(v.Run.Restart, member) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
		id := string(m.ID)
		countsForQuorum := m.Voter && m.Healthy
		isWitness := id == member || countsForQuorum
		return id == v.Self || !isWitness
	})
}

// ReserveDrain returns the run in which the absence of member, whose drain is in progress, is reserved. It returns nil
// if that was done before, and a refusal if the member may not stop now. A repeated request passes the gate again, since
// another member may have failed meanwhile.
func (v *View) ReserveDrain(member string) (*tracking.Run, error) {
	r := v.Run.Restart
	switch {
	case v.Run.Status == tracking.Working, v.Run.GoesBack():
		return nil, drainPending("", "run "+v.Run.ID+" is in progress")
	case v.Run.Fleet.Halted != "", v.Rewound:
		return nil, drainPending("", "the fleet is halted, because its database has lost commits")
	}
	if err := v.failedPredecessor(""); err != nil {
		return nil, err
	}
	if !situation.OutOfRotation(r, member) {
		return nil, v.drainProgress(member)
	}

	if err := v.drainGate(member); err != nil {
		return nil, err
	}
	if v.currentBoot(member) != r.Turn.OldBoot {
		return nil, drainPending(member, member+" has not confirmed that it is still drained")
	}
	if v.Holder() != "" {
		return nil, nil
	}

	s := v.moveRestart(tracking.Restarting, func(t *tracking.Turn) { t.Confirm = noDeadline })
	s.Run.Restart.Reserved = v.Now

	reserved := *v
	reserved.Run = s.Run
	s.Run.Restart.Waiting = reserved.holderWait()
	return &s.Run, nil
}

// drainProgress returns the refusal that says what the drain of member waits for, while that member is in service.
func (v *View) drainProgress(member string) error {
	r := v.Run.Restart
	switch {
	case v.Holder() != "":
		return drainPending(member, member+" has restarted since its last drain, and has yet to stay healthy")
	case r.Waiting != nil:
		return pendingOn(r.Waiting)
	}
	return DrainBegun(member)
}

// DrainBegun returns the refusal for a drain of member that is making progress.
func DrainBegun(member string) error { return drainPending(member, member+" is leaving service") }

// currentBoot returns the ID of the process that member runs now, or "" if it has not just confirmed that.
func (v *View) currentBoot(member string) string {
	switch {
	case member == v.Self:
		return v.Boot
	case v.Fleet:
		return v.Reports[member].Boot
	}
	return v.Local.Restart.Replies[member].Boot
}

// MakeWayForRollback returns the run in which the rolling restart is cancelled, or the drain withdrawn, for a rollback
// that by has requested. A reservation stays, and only keeps the rollback's place. The result is nil if nothing changes.
func (v *View) MakeWayForRollback(by string) *tracking.Run {
	r := v.Run.Restart
	var s Step
	switch {
	case !r.InProgress(), r.Wish == tracking.Cancel, r.RollbackWaits:
		return nil
	case !r.Drain:
		s = v.CancelRestart(by)
	case v.Holder() == "":
		s = v.WithdrawDrain("a rollback was requested" + By(by))
	default:
		s = v.editRestart(func(*tracking.Restart) {})
	}

	s.Run.Restart.RollbackWaits = r.Drain
	return &s.Run
}

// LeaveOutHolder returns the view and the request with which the rollback l begins beside a reservation. The holder
// counts as down, and takes no part. The error names the holder if the others cannot roll back without it.
func (v View) LeaveOutHolder(l Launch) (View, Launch, error) {
	holder := v.Holder()
	if _, listed := v.MemberOf(holder); !listed {
		return v, l, nil
	}

	v = v.WithDown(holder)
	if !v.Fleet { // a fleet skips a member that is down, and that member catches up later
		l.Forget = Union(l.Forget, []string{holder})
	}

	var no *api.Refusal
	tooFew := errors.As(v.Startable(l), &no) && (no.Reason == reasons.QuorumAtRisk || no.Reason == reasons.TwoVoters)
	tooManyDown := v.WithinMaxDown(l.Rollout, l.By) != nil

	others := v.Without([]string{holder})
	noSuccessor := !v.Fleet && others.HasNoSecondVoter()
	noLeader := v.Standalone() || v.isLeader(holder) || noSuccessor

	if tooFew || tooManyDown || noLeader {
		return v, l, &api.Refusal{Kind: api.Conflict, Reason: reasons.Drained, Member: holder,
			Message: holder + " is drained and counts as down, so no other member can restart for the rollback",
			Remedy: "wait until " + holder + " has restarted; " +
				"or, if it is not going to stop, return it to service with cancel"}
	}
	return v, l, nil
}
