package decide

import (
	"fmt"
	"iter"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file answers which member of a quorum goes next, and which failures its run survives.
//
//   - No turn is granted until every member, including one that joins during the run, has verified the release and
//     passed its checks for this run.
//   - A retry is a new run with the same archive, so it needs new checks. A member runs them in the same loop in which
//     it would restart, so a permission left from the earlier run cannot be overlooked.

func (q *quorumRules) nextStep() Step { return q.view().nextByRole() }

// grant returns the step that grants the next turns, or ends the run if no member is left. Non-voters go first, and the
// current leader goes last.
func (q *quorumRules) grant() Step {
	v := q.view()

	participants := v.Participants()
	inTurnOrFailed := v.InTurnOrFailed()
	var due, dueLeader []string
	done := 0

	for member := range nonVotersFirst(participants) {
		id := string(member.ID)
		if inTurnOrFailed[id] {
			continue
		}

		report := v.Reports[id]
		if v.isFinished(report) {
			done++
			continue
		}

		// No member is changed before all have passed their checks.
		check := report.Checked
		if check == nil || check.Run != v.Run.ID {
			return q.waitForCheck(member)
		}
		if why := v.WhyLibraryTooOld(id); why != "" { // it has joined, or was replaced, since the start
			return v.failNotReady(id, reasons.EarlierVersion, why, done)
		}
		if check.Text != "" {
			return v.checkFailed(id, *check, done)
		}

		if member.Leader {
			dueLeader = []string{id}
		} else {
			due = append(due, id)
		}
	}

	// The leader gets its turn only when no other member is due.
	if len(due) > 0 {
		return v.grantAmong(due, 0, done, len(participants))
	}
	if len(dueLeader) > 0 {
		return v.grantAmong(dueLeader, 0, done, len(participants))
	}
	return v.finish(done)
}

// waitForCheck waits for m to report its prerequisite checks, and fails the run after MemberTimeout.
func (q *quorumRules) waitForCheck(m cluster.Member) Step {
	v := q.view()

	if len(v.Run.Turns) > 0 {
		return Step{} // neither fail the run nor record a wait while turns are active
	}

	id := string(m.ID)
	timeout := v.Plan.Rules.MemberTimeout
	left := timeout - v.Local.WaitedFor[id]
	if left <= 0 {
		text := fmt.Sprintf("%s has not reported within %v whether it is ready", id, timeout)
		if v.OnTrial(id) {
			text = fmt.Sprintf("%s has not finished the trial of an earlier run within %v", id, timeout)
		}
		return v.FailRun(v.Draft(), id, reasons.PrerequisiteFailed, text)
	}

	// A healthy member is expected to report by itself, so the operator is told only about an unhealthy one.
	if v.Healthy(id) {
		return Step{Wait: left}
	}

	wait := q.uncheckedMemberWait(id)
	wait.Because = []string{id}
	wait.Until = v.Now.Add(left)
	wait.Owner = "the run's timeout for " + id
	return v.recordWait(wait)
}

// uncheckedMemberWait explains to the operator that the run waits for the checks of the unhealthy member id.
func (q *quorumRules) uncheckedMemberWait(id string) *tracking.Waiting {
	if q.view().OnTrial(id) { // the binary on trial may be the cause
		wait := trialWait(id, q.Reports[id].Version)
		wait.Message += "; it is not healthy, or does not answer"
		wait.Do = "wait for the end of its trial, or bring it back" + orRetryWithout(id)
		return wait
	}
	return &tracking.Waiting{
		Gate:    GateAdmission,
		Reason:  reasons.MemberUnhealthy,
		Member:  id,
		Message: id + " does not answer, and has not been checked",
		Do:      "bring it back; the upgrade then continues automatically" + orRetryWithout(id),
	}
}

// nonVotersFirst yields the non-voters among members, and then the voters, each in their original order.
func nonVotersFirst(members []cluster.Member) iter.Seq[cluster.Member] {
	return func(yield func(cluster.Member) bool) {
		for _, member := range members {
			if !member.Voter && !yield(member) {
				return
			}
		}
		for _, member := range members {
			if member.Voter && !yield(member) {
				return
			}
		}
	}
}

// byFitness sorts due, the members that await a turn, by the condition of their replicas. It keeps the order of those
// with the same rank.
func (q *quorumRules) byFitness(due []string) []string {
	v := q.view()

	const first, unchanged, last = -1, 0, 1
	rank := func(id string) int {
		standing := v.Standing(id)
		if standing.Stalled {
			return first // in an upgrade, a stalled member keeps the others from getting their turns
		}
		if standing.LeaderFailure != "" && v.Run.ID == LeaderRollback(standing.Run) {
			return first // this member's failure as the leader has caused the rollback in progress
		}
		if standing.Damaged != "" && v.HoldsQuorum(id) {
			return last // a damaged voter cannot be compared with the other replicas
		}
		return unchanged
	}

	if !slices.ContainsFunc(due, func(id string) bool { return rank(id) != unchanged }) {
		return due
	}
	return slices.SortedStableFunc(slices.Values(due), func(a, b string) int { return rank(a) - rank(b) })
}

// noteGrant marks the turn of the last voter, so that it keeps its old binary until the new one has passed a trial as
// the leader.
func (q *quorumRules) noteGrant(run *runstate.Run, member string) {
	if AnalyzesCanaries(&q.Run) && q.isLastVoter(member) {
		run.Turn(member).LeaderTrial = 1
	}
}

func (*quorumRules) announce(*runstate.Run, []string) {}

func (q *quorumRules) toleratesFailure(member, reason string) bool {
	mightStillRestart := reason == reasons.MemberTimeout || reason == reasons.RemovedByTheCluster
	lostAcceptedBinary := q.view().reverted(member) != nil
	return !mightStillRestart && !lostAcceptedBinary
}

func (*quorumRules) toleratesLateFailure() bool { return false }

func (*quorumRules) listsAreFull() bool { return false }
