package decide

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file chooses the member that goes next. Outside fleets:
//
//   - No turn is granted until every member, including one that joins during the run, has verified the release and
//     passed its checks for this run.
//   - A retry is a new run with the same archive, so it needs new checks. A member runs them in the same loop in which
//     it would restart, so a permission left from the earlier run cannot be overlooked.

// Finished reports whether member is done with this run: it had its turn, or
// runs the target already.
func (v *View) Finished(member string) bool {
	return v.isFinished(v.Reports[member])
}

// isFinished reports whether the member that wrote report has completed its turn in this run, or already runs the
// target binary.
func (v *View) isFinished(report runstate.Report) bool {
	// The result of a turn counts only for the binary that it installed. If that was replaced since, the member
	// reports so in another turn.
	result := report.Last
	if result != nil && result.Run == v.Run.ID && result.Program == report.Program {
		return true
	}

	check := report.Checked
	passed := check != nil && check.Run == v.Run.ID && check.Text == ""
	return passed && check.Target == report.Program
}

// othersDone reports whether every participant except member is done, or has failed.
func (v *View) othersDone(member string) bool {
	for _, other := range v.Participants() {
		id := string(other.ID)
		if id != member && !v.Finished(id) && v.ToleratedFailure(id) == nil {
			return false
		}
	}
	return true
}

// grant returns the step that grants the next turns, or ends the run if no member is left. Non-voters go first, and the
// current leader goes last.
func (v *View) grant() Step {
	if v.Fleet {
		return v.grantInFleet()
	}

	participants := v.Participants()
	InTurnOrFailed := v.InTurnOrFailed()
	var due, dueLeader []string
	done := 0

	for member := range nonVotersFirst(participants) {
		id := string(member.ID)
		if InTurnOrFailed[id] {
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
			return v.waitForCheck(member)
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

// waitForAdmission records wait as the reason why no turn can be granted, and fails the run once the wait has lasted
// for MemberTimeout. A new coordinator, or a pause, restarts that timer.
func (v *View) waitForAdmission(wait *tracking.Waiting) Step {
	if len(v.Run.Turns) > 0 {
		return Step{} // the end of an active turn may remove the obstacle
	}

	blamed := wait.Member
	if len(wait.Because) > 0 {
		blamed = wait.Because[0]
	}

	timeout := v.Plan.Rules.MemberTimeout
	left := timeout - v.timeWaitedAtGate(wait.Gate)
	if left <= 0 {
		return v.FailRun(v.Draft(), blamed, wait.Reason, fmt.Sprintf("%s, for %v", wait.Message, timeout))
	}

	wait.Until = v.Now.Add(left)
	wait.Owner = "the run's timeout for " + blamed
	if wait.Reason == reasons.MemberUnhealthy {
		wait.Do += orRetryWithout(blamed)
	}
	step := v.recordWait(wait)
	step.Wait = Soonest(step.Wait, left)
	return step
}

// timeWaitedAtGate returns for how long the run has waited at gate, even if the reason has changed meanwhile. It
// returns 0 if the run does not wait there.
func (v *View) timeWaitedAtGate(gate string) time.Duration {
	if recorded := v.Run.Waiting; recorded != nil && recorded.Gate == gate {
		return v.Local.WaitedFor[""] // the age of the run's own wait
	}
	return 0
}

// NoTurnGranted reports whether no member has had a turn in r.
func NoTurnGranted(r *runstate.Run) bool { return len(r.Turns) == 0 && r.LastMember == "" }

// byFitness sorts due, the members that await a turn, by the condition of their replicas. It keeps the order of those
// with the same rank.
func (v *View) byFitness(due []string) []string {
	if v.Fleet {
		return due // a fleet has no replicas
	}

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
