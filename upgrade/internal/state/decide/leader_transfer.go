package decide

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// In a run, the leader's turn has these steps:
//
//  1. The leader prepares the new binary.
//  2. It writes its successor into its turn: see next_leader.go.
//  3. It asks the backend to transfer leadership, and does not trust the answer. It waits until it sees that it no
//     longer leads, and that another member has taken over in the record.
//  4. It waits until the leader's trial and the snapshot trial are over (Turn.LeaderTrial), if there are any.
//  5. It requests its restart. Right before Stop, it checks once more that it does not lead.
//
// A failed transfer is retried with the next member, after growing pauses. A member that becomes the leader during its
// turn takes the same steps. If the backend cannot transfer leadership (errors.ErrUnsupported), or there is no other
// voter, the leader restarts as the leader, after all others, and the transcript notes that.

// MustTransferLeadership reports whether the local member must transfer leadership before it stops, in a turn of any
// kind.
func (v *View) MustTransferLeadership() bool {
	return v.Leads() && !v.Standalone() && v.Rules().leaderMustTransfer()
}

// attemptTransfer returns the step that transfers leadership, in a turn of any kind, or the wait for the next attempt.
// record returns the step that writes a wait to that turn.
func (v *View) attemptTransfer(record func(*tracking.Waiting) Step) Step {
	retryIn := v.Local.TransferRetryIn
	candidates := v.NextLeaders()
	wait := &tracking.Waiting{Reason: reasons.HandOverRefused, Member: v.Self}

	switch {
	case len(candidates) == 0:
		wait.Message = v.Self + " is the leader, and no other healthy voter can take over"
		wait.Do = "bring another voter back, repair it, or roll it back if its release has failed; " +
			"this then continues automatically"
	case retryIn == 0: // each attempt tries the next candidate
		return Step{Do: ActTransferLeadership, To: candidates[v.Local.TransferAttempts%len(candidates)]}
	case v.Local.TransferError == "":
		return Step{Wait: retryIn}
	default:
		wait.Message = v.Self + " is the leader, and could not transfer leadership: " + v.Local.TransferError
		wait.Do = "nothing; it retries, with another member if there is one"
	}

	step := record(wait)
	if step.Do == ActNothing {
		step.Wait = Soonest(step.Wait, retryIn)
	}
	return step
}

// transferLeadership returns the leader's next step in transferring leadership in a run: it records a successor in its
// turn, requests the transfer, or waits. At this point the new binary is prepared, and clients are not drained.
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

	step := v.attemptTransfer(v.recordWait)
	if step.Do != ActTransferLeadership {
		return step
	}

	successor := step.To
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
