package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A membership may call a member healthy that has stopped applying the log, and a report may be older than the
// process. So before a step that relies on other members, the loop asks those that Witnesses names, sets
// Local.Unconfirmed, and decides again.

// Witnesses returns the other members that must confirm that they are applying the log before step is taken. transfer
// reports whether step leads to a leadership transfer.
func (q *quorumRules) Witnesses(step Step) (members []cluster.Member, transfer bool) {
	v := q.view()

	if q.restartReliesOnVoters(&step) {
		return q.ableWitnesses(&v.Run, nil, true), false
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
		case q.skipsForReturns(*before, turn):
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
	return q.ableWitnesses(&step.Run, accepted, reliesOnVoters), transfer
}

// ableWitnesses returns the members to ask before a step writes next as the run: those in named and, if the step
// relies on voters, the healthy voters without a turn. Only a member with a recent library can answer.
func (q *quorumRules) ableWitnesses(next *runstate.Run, named []string,
	reliesOnVoters bool) (members []cluster.Member) {
	v := q.view()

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

// restartReliesOnVoters reports whether step transfers leadership, grants a turn or permits a restart, as a part of a
// rolling restart or drain.
func (q *quorumRules) restartReliesOnVoters(step *Step) bool {
	v := q.view()

	if step.Do == ActTransferLeadership {
		return v.Run.Turn(v.Self) == nil
	}
	return step.Do == ActRestartSwap && leadsToRestart(v.Run.Restart.Turn, step.Run.Restart.Turn)
}

// DrainWitnesses returns the members that must confirm their progress before the absence of member is reserved: the
// other voters, and member itself. It returns nil unless that member is drained.
func (q *quorumRules) DrainWitnesses(member string) []cluster.Member {
	if !situation.OutOfRotation(q.Run.Restart, member) {
		return nil
	}
	const reliesOnVoters = true
	return q.ableWitnesses(&q.Run, []string{member}, reliesOnVoters)
}

// ReliedOn returns the other voters that must stay up if step grants a turn or permits a restart. The control loop asks
// them whether they are shutting down, even if the step needs no witnesses, as in a rollback.
func (q *quorumRules) ReliedOn(step Step) (members []cluster.Member) {
	v := q.view()

	// Only a step that writes a new state of the current run (step.Run) can grant or permit anything.
	if step.Do != ActSwap || step.Run.ID != v.Run.ID {
		return nil
	}

	if !slices.ContainsFunc(step.Run.Turns, q.newlyReliesOnVoters) {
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
func (q *quorumRules) newlyReliesOnVoters(turn tracking.Turn) bool {
	v := q.view()

	if !leadsToRestart(v.Run.Turn(turn.Member), &turn) {
		return false
	}

	// A large cluster that needs no quorum may have hundreds of voters, which are too many to ask at every step.
	return v.HoldsQuorum(turn.Member) || len(v.Members) <= LargeCluster
}
