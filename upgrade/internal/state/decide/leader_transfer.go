package decide

import (
	"cmp"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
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

// transferLeadership returns the leader's next step in transferring leadership: it records a successor in its turn t,
// requests the transfer, or waits. At this point the new binary is prepared, and clients are not drained.
func (v *View) transferLeadership(t tracking.Turn) Step {
	if v.Local.TransferUnsupported {
		// This member became the leader during its turn, and the backend cannot transfer leadership.
		return v.dropTurn(v.Self, "member.discarded", "released its turn: it is the leader, and goes last")
	}
	if v.hasFatalFailure() || v.lateFailure() != nil {
		return Step{} // Coordinate ends the run
	}
	if v.AwaitsLeader(t) && !v.needsSuccessor(t) {
		return Step{} // Coordinate records what the turn waits for, ends that wait, or holds the run
	}
	to := v.successors(t.Member)
	switch {
	case len(to) == 0:
		return v.recordWait(&tracking.Waiting{
			Reason: reasons.HandOverRefused, Member: v.Self,
			Message: v.Self + " is the leader, and no other healthy voter can take over",
			Do:      "bring another voter back, or repair it; the upgrade then continues automatically",
		})
	case v.Local.TransferRetryIn > 0 && v.Local.TransferError != "":
		s := v.recordWait(&tracking.Waiting{
			Reason: reasons.HandOverRefused, Member: v.Self,
			Message: fmt.Sprintf("%s is the leader, and could not transfer leadership: %s", v.Self, v.Local.TransferError),
			Do:      "nothing; it retries, with another member if there is one",
		})
		if s.Do == ActNothing {
			s.Wait = Soonest(s.Wait, v.Local.TransferRetryIn)
		}
		return s
	case v.Local.TransferRetryIn > 0:
		return Step{Wait: v.Local.TransferRetryIn}
	}
	next := to[v.Local.TransferAttempts%len(to)]
	if v.AwaitsLeader(t) {
		// The quorum must outlast a successor that crashes, and an earlier crash must be known.
		if w := cmp.Or(v.laggingVoterWait(GatePreRestart, v.Self), v.quorumWithout(GatePreRestart, next)); w != nil {
			w.Member = v.Self
			return v.recordWait(w)
		}
	}
	if t.To == next {
		return Step{Do: ActTransferLeadership, To: next}
	}
	s := v.TurnStep(v.Self, tracking.Prepared, "hands over leadership to "+next, func(n *tracking.Turn) {
		n.To = next
		n.Since = t.Since
		n.Handovers++
	})
	s.Run.Log[len(s.Run.Log)-1].Type = "leader.hands-over"
	return s
}

// successors returns the members that can take over leadership from the member from. Upgraded members come first, so
// that leadership need not move again. Members excluded from the run are returned only if there are no others.
func (v *View) successors(from string) []string {
	var done, others []string
	for _, m := range v.Participants() {
		id := string(m.ID)
		switch {
		case id == from || !m.Voter || !m.Healthy || v.Run.Turn(id) != nil || v.Reports[id].Presence.Hung:
		case v.UnfitToLead(id):
		case v.Finished(id):
			done = append(done, id)
		default:
			others = append(others, id)
		}
	}
	if len(done)+len(others) > 0 {
		return append(done, others...)
	}
	for _, id := range v.Plan.Forgotten {
		if m, _ := v.MemberOf(id); id != from && m.Voter && m.Healthy && !v.Reports[id].Presence.Hung && !v.UnfitToLead(id) {
			others = append(others, id)
		}
	}
	return others
}

// HasTurn reports whether member has a turn in the run r, or in its rolling restart or drain. Such a member is about to
// stop or has only just started, so it should not become the leader.
func HasTurn(r *tracking.Run, member string) bool {
	inRestart := r.Restart.InProgress() && r.Restart.Turn != nil && r.Restart.Turn.Member == member
	return inRestart || r.Turn(member) != nil
}
