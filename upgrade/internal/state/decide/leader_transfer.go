package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The leader's turn has these steps:
//
//  1. The leader prepares the new binary.
//  2. It writes its successor into its turn: a healthy voter, preferably an upgraded one.
//  3. It asks the backend to transfer leadership, and does not trust the answer. It waits until it sees that it no
//     longer leads, and that another member has taken over in the record.
//  4. It waits until the leader's trial and the snapshot trial are over (Turn.LeaderTrial), if there are any.
//  5. It requests its restart. Right before Stop, it checks once more that it does not lead.
//
// A failed transfer is retried with the next member, after growing pauses. A member that becomes the leader during its
// turn takes the same steps. If the backend cannot transfer leadership (errors.ErrUnsupported), or there is no other
// voter, the leader restarts as the leader, after all others, and the transcript notes that.

// MustTransferLeadership reports whether the local member must transfer leadership before it restarts. A standalone
// server need not, nor does a leader that goes last and cannot transfer leadership.
func (v *View) MustTransferLeadership(t tracking.Turn) bool {
	return v.Leads() && !v.Standalone() && !v.mayRestartAsLeader(t)
}

// transferLeadership returns the leader's next step in transferring leadership: it records a successor in its turn,
// requests the transfer, or waits. At this point the new binary is prepared, and clients are not drained.
func (v *View) transferLeadership(turn tracking.Turn) Step {
	if v.Local.TransferUnsupported {
		// This member became the leader during its turn, and the backend cannot transfer leadership.
		return v.dropTurn(v.Self, "member.discarded", "released its turn: it is the leader, and goes last")
	}
	if v.hasFatalFailure() || v.lateFailure() != nil {
		return Step{} // Coordinate ends the run
	}

	// If this is the last voter with the old binary, the transfer also begins the successor's trial as the leader.
	beginsTrial := v.AwaitsLeader(turn)

	// The trial needs no successor if it is over or impossible, or while the coordinator has something else to record.
	if beginsTrial && !v.needsSuccessor(turn) {
		return Step{} // Coordinate takes the next step
	}

	candidates := v.successors(turn.Member)
	if len(candidates) == 0 {
		return v.recordWait(&tracking.Waiting{
			Reason:  reasons.HandOverRefused,
			Member:  v.Self,
			Message: v.Self + " is the leader, and no other healthy voter can take over",
			Do:      "bring another voter back, or repair it; the upgrade then continues automatically",
		})
	}
	if v.Local.TransferRetryIn > 0 {
		return v.awaitTransferRetry()
	}

	// Each attempt tries the next candidate.
	successor := candidates[v.Local.TransferAttempts%len(candidates)]
	if beginsTrial {
		if wait := v.unsafeForLeaderTrial(successor); wait != nil {
			wait.Member = v.Self // it is the local turn that waits
			return v.recordWait(wait)
		}
	}

	// The successor is recorded before the transfer is requested.
	if turn.To != successor {
		return v.recordSuccessor(turn, successor)
	}
	return Step{Do: ActTransferLeadership, To: successor}
}

// awaitTransferRetry returns the leader's step in the pause after an attempt to transfer leadership. It records the
// error of that attempt, if there was one.
func (v *View) awaitTransferRetry() Step {
	if v.Local.TransferError == "" {
		return Step{Wait: v.Local.TransferRetryIn}
	}

	step := v.recordWait(&tracking.Waiting{
		Reason:  reasons.HandOverRefused,
		Member:  v.Self,
		Message: fmt.Sprintf("%s is the leader, and could not transfer leadership: %s", v.Self, v.Local.TransferError),
		Do:      "nothing; it retries, with another member if there is one",
	})
	if step.Do == ActNothing {
		step.Wait = Soonest(step.Wait, v.Local.TransferRetryIn)
	}
	return step
}

// unsafeForLeaderTrial returns why successor must not begin its trial as the leader yet, or nil if it may.
func (v *View) unsafeForLeaderTrial(successor string) *tracking.Waiting {
	// An earlier crash must be known.
	if wait := v.laggingVoterWait(GatePreRestart, v.Self); wait != nil {
		return wait
	}

	// The quorum must outlast a successor that crashes.
	return v.quorumWithout(GatePreRestart, successor)
}

// recordSuccessor returns the step that writes successor into the leader's turn.
func (v *View) recordSuccessor(turn tracking.Turn, successor string) Step {
	step := v.TurnStep(v.Self, tracking.Prepared, "hands over leadership to "+successor, func(next *tracking.Turn) {
		next.To = successor
		next.Since = turn.Since // the state has not changed
		next.Handovers++
	})

	// TurnStep has named its transcript line after the state.
	line := &step.Run.Log[len(step.Run.Log)-1]
	line.Type = "leader.hands-over"
	return step
}

// successors returns the members that can take over leadership from the member from, in order of preference.
func (v *View) successors(from string) []string {
	var upgraded, others []string
	for _, member := range v.Participants() {
		id := string(member.ID)
		if id == from || v.Run.Turn(id) != nil || !v.canTakeOverLeadership(member) {
			continue
		}

		if v.Finished(id) {
			upgraded = append(upgraded, id)
		} else {
			others = append(others, id)
		}
	}

	// Upgraded members come first, so that leadership need not move again.
	if len(upgraded) > 0 || len(others) > 0 {
		return append(upgraded, others...)
	}

	// Members excluded from the run are the last resort.
	var excluded []string
	for _, id := range v.Plan.Forgotten {
		member, _ := v.MemberOf(id)
		if id != from && v.canTakeOverLeadership(member) {
			excluded = append(excluded, id)
		}
	}
	return excluded
}

// canTakeOverLeadership reports whether member is a healthy voter that neither hangs nor is unfit to lead.
func (v *View) canTakeOverLeadership(member cluster.Member) bool {
	if !member.Voter || !member.Healthy {
		return false
	}

	id := string(member.ID)
	return !v.Reports[id].Presence.Hung && !v.UnfitToLead(id)
}

// HasTurn reports whether member has a turn in the run r, or in its rolling restart or drain. Such a member is about to
// stop or has only just started, so it should not become the leader.
func HasTurn(r *runstate.Run, member string) bool {
	inRestart := r.Restart.InProgress() && r.Restart.Turn != nil && r.Restart.Turn.Member == member
	return inRestart || r.Turn(member) != nil
}

// FitterLeader returns a member that should lead in place of the local one; "" if there is none.
func (v *View) FitterLeader() string {
	if !v.Leads() || v.Run.Status == tracking.Working {
		return ""
	}

	// The leader downloads and starts automatic upgrades, which it may be unable to do if it is not ready, or behind.
	unfit := v.Reports[v.Self].Presence.Unready || v.BehindTarget(v.Self)
	if !unfit {
		return ""
	}

	for _, member := range v.Members {
		id := string(member.ID)
		if v.serves(member) && !v.BehindTarget(id) {
			return id
		}
	}
	return ""
}
