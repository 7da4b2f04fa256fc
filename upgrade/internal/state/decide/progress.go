package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/stable"
	"github.com/leaderlast/leaderlast/tracking"
)

// A membership may call a member healthy that has stopped applying the log, and a report may be older than the
// process. So before a step that relies on other members, the loop asks those that [View.Witnesses] names, sets
// Local.Unconfirmed, and decides again.

// standing returns the condition that a member's current process has reported, such as being stalled or damaged.
//
//go:noinline
func (v *View) standing(id string) tracking.Standing {
	if id == v.Self {
		return v.Local.Standing
	}
	return StandingIn(v.Reports[id])
}

// StandingIn returns the replica's condition (such as stalled or damaged) from the report r, or the zero value if an
// earlier process of the member wrote it.
func StandingIn(r tracking.Report) tracking.Standing {
	if r.Standing.Boot != r.Boot {
		return tracking.Standing{}
	}
	return r.Standing
}

// standingUnreported reports whether a run is under way, and the local member's report is out of date about its
// replica's condition.
func (v *View) standingUnreported() bool {
	return UnderWay(&v.Run) && StandingIn(v.Reports[v.Self]) != v.Local.Standing
}

// stalled reports whether a member has reported that it stopped applying the log.
func (v *View) stalled(id string) bool { return v.standing(id).Stalled }

// Witnesses returns the other members that must confirm that they are applying the log before the step s is taken.
// transfer reports whether s leads to a leadership transfer.
func (v *View) Witnesses(s Step) (members []cluster.Member, transfer bool) {
	if v.Fleet || v.Run.Status != tracking.Working || s.Do == ActSwap && s.Run.ID != v.Run.ID {
		return nil, false
	}
	var accepted []string
	transfer, restart := s.Do == ActTransferLeadership, false
	for _, t := range s.Run.Turns {
		was := cmp.Or(v.Run.Turn(t.Member), &tracking.Turn{})
		transfer = transfer || t.To != "" && t.To != was.To
		switch {
		case v.skipsForReturns(*was, t):
			restart = true // the last leader may have crashed, and not have reported that yet
		case t.State == was.State, v.Run.Kind == tracking.KindRollback:
		case t.State == tracking.Accepted:
			accepted = append(accepted, t.Member)
		case t.State == tracking.Granted, t.State == tracking.Restarting:
			restart = restart || v.holdsQuorum(t.Member)
		}
	}
	if !transfer && !restart && len(accepted) == 0 {
		return nil, false
	}
	for _, m := range v.Members {
		id := string(m.ID)
		asked := slices.Contains(accepted, id) || (transfer || restart) && m.Voter && s.Run.Turn(id) == nil
		if asked && id != v.Self && m.Healthy && v.Supports(id, features.Watch) {
			members = append(members, m)
		}
	}
	return members, transfer
}

// ReliedOn returns the other voters that must stay up for the step s, if that grants a turn or permits a restart. Where
// Witnesses names nobody, as in a rollback, the loop still asks these whether they are shutting down.
func (v *View) ReliedOn(s Step) (members []cluster.Member) {
	if v.Fleet || s.Do != ActSwap || s.Run.ID != v.Run.ID {
		return nil
	}

	takesVoterDown := slices.ContainsFunc(s.Run.Turns, func(t tracking.Turn) bool {
		was := cmp.Or(v.Run.Turn(t.Member), &tracking.Turn{})
		passesGate := t.State != was.State && (t.State == tracking.Granted || t.State == tracking.Restarting)
		// Without a quorum there may be hundreds of voters, which are too many to ask at every step.
		return passesGate && (v.holdsQuorum(t.Member) || len(v.Members) <= LargeCluster)
	})
	if !takesVoterDown {
		return nil
	}

	// Excluded members are not asked, so that an operator can get past one whose engine has ended for good.
	for _, m := range v.Participants() {
		if id := string(m.ID); m.Voter && m.Healthy && id != v.Self && s.Run.Turn(id) == nil {
			members = append(members, m)
		}
	}
	return members
}

// lagReason returns why a member that looks healthy cannot be relied on, as a phrase to follow its ID, or "" if it can.
func (v *View) lagReason(id string) string {
	if v.stalled(id) {
		return HasStalled
	}
	return v.Local.Unconfirmed[id]
}

// HasStalled is the phrase that describes a stalled member in messages.
const HasStalled = "has stopped applying the log"

// laggingVoterWait returns a wait reason if another voter's lack of progress keeps member from passing gate in an
// upgrade, and otherwise nil. A member that has stalled itself may restart, since it is of no use as it is.
func (v *View) laggingVoterWait(gate, member string) *tracking.Waiting {
	if v.Run.Kind == tracking.KindRollback || !v.holdsQuorum(member) || v.stalled(member) {
		return nil
	}
	for _, m := range v.Members {
		id := string(m.ID)
		if !m.Voter || !m.Healthy || id == member || id == v.Self || v.lagReason(id) == "" {
			continue
		}
		return &tracking.Waiting{
			Gate: gate, Reason: reasons.NoProgress, Member: member, Because: []string{id},
			Message: member + " is not " + v.gatedVerb() + " while " + id + " " + v.lagReason(id), Do: restartOrRollBack(id),
		}
	}
	return nil
}

// unconfirmedWait returns the wait reason at the health gate for a member that has not confirmed its progress.
func unconfirmedWait(member, why string) *tracking.Waiting {
	return &tracking.Waiting{
		Gate: GateHealth, Reason: reasons.NoProgress, Member: member, Message: member + " " + why,
		Do: "look at the log of " + member,
	}
}

// restartOrRollBack returns the advice for an operator whose upgrade is blocked by the stalled member id.
func restartOrRollBack(id string) string {
	return "look at the log of " + id + "; restart it, and the upgrade continues; or roll back"
}

// byFitness sorts due, the members that await a turn, by the condition of their replicas. A stalled member goes first,
// since the others wait for it. So does the member whose failure has caused the rollback in progress. A damaged one goes
// last, since it cannot be compared with the others.
func (v *View) byFitness(due []string) []string {
	rank := func(id string) int {
		switch s := v.standing(id); {
		case s.Stalled, s.LeaderFailure != "" && v.Run.ID == LeaderRollback(s.Run):
			return -1
		case s.Damaged != "" && v.holdsQuorum(id):
			return 1
		}
		return 0
	}
	if v.Fleet || !slices.ContainsFunc(due, func(id string) bool { return rank(id) != 0 }) {
		return due
	}
	return stable.Sorted(slices.Values(due), func(a, b string) int { return rank(a) - rank(b) })
}

// UnfitToLead reports whether leadership must not be transferred to a member. That is so if it is not known to be
// applying the replicated log, or its data may be corrupt.
func (v *View) UnfitToLead(id string) bool {
	damaged := v.standing(id).Damaged != "" && !v.differsByRollback(id)
	return damaged || v.lagReason(id) != ""
}
