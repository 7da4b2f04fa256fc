package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A membership may call a member healthy that has stopped applying the log, and a report may be older than the
// process. So before a step that relies on other members, the loop asks those that [View.Witnesses] names, sets
// Local.Unconfirmed, and decides again.

// Standing returns the condition that a member's current process has reported, such as being stalled or damaged.
func (v *View) Standing(id string) runstate.Standing {
	if id == v.Self {
		return v.Local.Standing
	}
	return StandingIn(v.currentReport(id))
}

// currentReport returns the report of a member. A cluster keeps those current only during a run, so in a rolling
// restart or drain only the member's reply counts.
func (v *View) currentReport(id string) runstate.Report {
	if v.Run.Restart.InProgress() && !UnderWay(&v.Run) && !v.Fleet {
		return v.Local.Replies[id]
	}
	return v.Reports[id]
}

// StandingIn returns the replica's condition (such as stalled or damaged) from the report r, or the zero value if an
// earlier process of the member wrote it.
func StandingIn(r runstate.Report) runstate.Standing {
	if r.Standing.Boot != r.Boot {
		return runstate.Standing{}
	}
	return r.Standing
}

// standingUnreported reports whether a run is under way, and the local member's report is out of date about its
// replica's condition.
func (v *View) standingUnreported() bool {
	return UnderWay(&v.Run) && StandingIn(v.Reports[v.Self]) != v.Local.Standing
}

// Stalled reports whether a member has reported that it stopped applying the log.
func (v *View) Stalled(id string) bool { return v.Standing(id).Stalled }

// Witnesses returns the other members that must confirm that they are applying the log before step is taken. transfer
// reports whether step leads to a leadership transfer.
func (v *View) Witnesses(step Step) (members []cluster.Member, transfer bool) {
	if v.Fleet {
		return nil, false
	}
	if v.restartReliesOnVoters(&step) {
		return v.ableWitnesses(&v.Run, nil, true), false
	}

	// step.Run is the run as the step would write it.
	replacesRun := step.Do == ActSwap && step.Run.ID != v.Run.ID
	if v.Run.Status != tracking.Working || replacesRun {
		return nil, false
	}

	transfer = step.Do == ActTransferLeadership
	restartsVoter := false
	var accepted []string // the members whose new binary the step accepts
	for _, turn := range step.Run.Turns {
		before := cmp.Or(v.Run.Turn(turn.Member), &tracking.Turn{})
		if turn.To != "" && turn.To != before.To {
			transfer = true
		}

		switch {
		case v.skipsForReturns(*before, turn):
			// The leader's trial is skipped if leadership keeps coming back. The cause may be a crash that the last
			// leader has not reported yet, so the skip needs the same witnesses as a voter's restart.
			restartsVoter = true
		case v.Run.Kind == tracking.KindRollback:
			// A rollback may be the fix for a member that does not apply the log.
		case turn.State == tracking.Accepted && before.State != tracking.Accepted:
			accepted = append(accepted, turn.Member)
		case leadsToRestart(before, &turn) && v.HoldsQuorum(turn.Member):
			restartsVoter = true
		}
	}

	reliesOnVoters := transfer || restartsVoter
	if !reliesOnVoters && len(accepted) == 0 {
		return nil, false
	}
	return v.ableWitnesses(&step.Run, accepted, reliesOnVoters), transfer
}

// leadsToRestart reports whether a step that changes a turn of any kind from before to after grants it, or permits its
// restart. Either may be nil.
func leadsToRestart(before, after *tracking.Turn) bool {
	if after == nil || (before != nil && before.State == after.State) {
		return false
	}
	return after.State == tracking.Granted || after.State == tracking.Restarting
}

// restartReliesOnVoters reports whether step transfers leadership, grants a turn or permits a restart, as a part of a
// rolling restart or drain.
func (v *View) restartReliesOnVoters(step *Step) bool {
	if step.Do == ActTransferLeadership {
		return v.Run.Turn(v.Self) == nil
	}
	return step.Do == ActRestartSwap && leadsToRestart(v.Run.Restart.Turn, step.Run.Restart.Turn)
}

// ableWitnesses returns the members to ask before a step writes next as the run: those in named and, if the step
// relies on voters, the healthy voters without a turn. Only a member with a recent library can answer.
func (v *View) ableWitnesses(next *runstate.Run, named []string, reliesOnVoters bool) (members []cluster.Member) {
	for _, member := range v.Members {
		id := string(member.ID)
		reliedOn := reliesOnVoters && member.Voter && member.Healthy && !HasTurn(next, id)
		isWitness := reliedOn || slices.Contains(named, id)
		if isWitness && id != v.Self && !v.LibraryTooOld(id) {
			members = append(members, member)
		}
	}
	return members
}

// ReliedOn returns the other voters that must stay up if step grants a turn or permits a restart. The control loop asks
// them whether they are shutting down, even if the step needs no witnesses, as in a rollback.
func (v *View) ReliedOn(step Step) (members []cluster.Member) {
	// Only a step that writes a new state of the current run (step.Run) can grant or permit anything.
	if v.Fleet || step.Do != ActSwap || step.Run.ID != v.Run.ID {
		return nil
	}

	if !slices.ContainsFunc(step.Run.Turns, v.newlyReliesOnVoters) {
		return nil
	}

	// Excluded members are not asked, so that an operator can get past one whose engine has ended for good.
	for _, m := range v.Participants() {
		id := string(m.ID)
		otherHealthyVoter := m.Voter && m.Healthy && id != v.Self
		if otherHealthyVoter && step.Run.Turn(id) == nil {
			members = append(members, m)
		}
	}
	return members
}

// newlyReliesOnVoters reports whether turn, as a step would write it, is granted or permitted to restart by that step,
// and needs the other voters to stay up.
func (v *View) newlyReliesOnVoters(turn tracking.Turn) bool {
	if !leadsToRestart(v.Run.Turn(turn.Member), &turn) {
		return false
	}

	// A large cluster that needs no quorum may have hundreds of voters, which are too many to ask at every step.
	return v.HoldsQuorum(turn.Member) || len(v.Members) <= LargeCluster
}

// lagReason returns why a member that looks healthy cannot be relied on, as a phrase to follow its ID, or "" if it can.
func (v *View) lagReason(id string) string {
	if v.Stalled(id) {
		return HasStalled
	}
	return v.Local.Unconfirmed[id]
}

// HasStalled is the phrase that describes a stalled member in messages.
const HasStalled = "has stopped applying the log"

// laggingVoterWait returns a wait reason if another voter's lack of progress keeps member from passing gate in an
// upgrade, and otherwise nil.
func (v *View) laggingVoterWait(gate, member string) *tracking.Waiting {
	if v.Run.Kind == tracking.KindRollback || !v.HoldsQuorum(member) {
		return nil
	}
	if v.Stalled(member) {
		return nil // a stalled member is of no use to the cluster, so it may restart
	}

	for _, voter := range v.Members {
		id := string(voter.ID)
		if !voter.Voter || !voter.Healthy {
			continue
		}
		if id == member || id == v.Self {
			continue
		}

		if lag := v.lagReason(id); lag != "" {
			return &tracking.Waiting{
				Gate:    gate,
				Reason:  reasons.NoProgress,
				Member:  member,
				Because: []string{id},
				Message: member + " is not " + v.gatedVerb() + " while " + id + " " + lag,
				Do:      restartOrRollBack(id),
			}
		}
	}
	return nil
}

// unconfirmedWait returns the wait reason at the health gate for a member that has not confirmed its progress.
func unconfirmedWait(member, why string) *tracking.Waiting {
	return &tracking.Waiting{
		Gate:    GateHealth,
		Reason:  reasons.NoProgress,
		Member:  member,
		Message: member + " " + why,
		Do:      "look at the log of " + member,
	}
}

// restartOrRollBack returns the advice for an operator whose upgrade is blocked by the stalled member id.
func restartOrRollBack(id string) string {
	return "look at the log of " + id + "; restart it, and the upgrade continues; or roll back"
}
