package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file tracks who takes part in a run while members join, leave or are excluded.

// Participants returns the members that take part in the run: all current members, except those that an operator has
// excluded.
func (v *View) Participants() []cluster.Member {
	excluded := v.Plan.Forgotten
	if v.Run.Status == tracking.Staging || v.Run.Status == tracking.Staged { // there is no plan yet
		excluded = v.Run.Forgotten
	}

	// After the run, members that have returned count again.
	ended := v.Run.Status == tracking.Finished || v.Run.Status == tracking.Failed
	if ended && len(excluded) > 0 {
		excluded = slices.DeleteFunc(slices.Clone(excluded), v.Healthy)
	}
	return v.Without(excluded).Members
}

// Without returns a copy of v whose membership lacks the excluded members.
func (v View) Without(excluded []string) View {
	if len(excluded) > 0 {
		v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
			return slices.Contains(excluded, string(m.ID))
		})
	}
	return v
}

// trackMembership returns the step that records a member that has joined or left since the plan was written, or the
// zero Step if none has. A member that leaves before its turn is skipped. Outside fleets, one that leaves during its
// turn fails the run, because it might still restart.
func (v *View) trackMembership() Step {
	endTurn := func(current View, turn tracking.Turn) Step { return current.Rules().endStuckTurn(turn) }
	if step := v.eachTurn(endTurn); step.Do != ActNothing {
		return step
	}

	if !v.listsJoinsAndLeaves() || v.membershipSeemsRecorded() {
		return Step{}
	}
	return v.recordJoinOrLeave()
}

// listsJoinsAndLeaves reports whether the run still records the members that join or leave. It does not if the plan has
// too many members to list them, or if its own lists are full. No turn depends on those lists.
func (v *View) listsJoinsAndLeaves() bool {
	return len(v.Plan.Members) > 0 && !v.Rules().listsAreFull()
}

// membershipSeemsRecorded reports whether the cluster has exactly the planned members, and the run has recorded as many
// departures as arrivals. That test avoids another scan of a large cluster.
func (v *View) membershipSeemsRecorded() bool {
	asPlanned := v.AsPlanned || v.PlannedMembers() // AsPlanned caches the answer
	return asPlanned && len(v.Run.Joined) == len(v.Run.Left)
}

// recordJoinOrLeave returns the step that records one member that has joined or left, or the zero Step if the run
// already lists them all.
func (v *View) recordJoinOrLeave() Step {
	known := slices.Concat(v.Plan.Members, v.Run.Joined)
	toFind := make(map[string]bool, len(known)) // the members that the run knows, until they are accounted for
	for _, id := range known {
		toFind[id] = true
	}

	for _, m := range v.Members {
		id := string(m.ID)
		if !toFind[id] { // the run does not know this member, so it has joined
			run := v.Draft()
			run.Joined = append(slices.Clone(run.Joined), id)
			run.Add(v.Now, id, "member.joined", "joined the cluster; it is added to this run")
			return writeRun(run)
		}
		delete(toFind, id)
	}

	// The known members that were not found have left. Record the first whose absence is not on record yet.
	for _, id := range slices.Concat(v.Run.Left, v.Plan.Forgotten) {
		delete(toFind, id)
	}
	for _, id := range known {
		if toFind[id] {
			run := v.Draft()
			run.Left = append(slices.Clone(run.Left), id)
			run.Add(v.Now, id, "member.left", "left the cluster; it is skipped")
			return writeRun(run)
		}
	}
	return Step{}
}

// PlannedMembers reports whether the cluster has exactly the members that the plan listed at the start of the run, so
// that no arrival or departure needs to be recorded.
func (v *View) PlannedMembers() bool {
	return slices.EqualFunc(v.Plan.Members, v.Members, func(id string, m cluster.Member) bool {
		return id == string(m.ID)
	})
}
