package decide

import (
	"cmp"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// MustHandOver reports whether the local member has to let go of leadership
// before it restarts. One that is alone, or goes last where nobody can let go,
// restarts while it leads.
func (v View) MustHandOver(t tracking.Turn) bool {
	return v.Leads() && !v.Alone() && !v.mayRestartAsLeader(t)
}

// transferLeadership decides to whom. The new program is prepared then, and nobody has
// been asked to leave.
func (v View) transferLeadership(t tracking.Turn) Step {
	if v.Local.Fixed {
		// It came to lead in the middle of its turn.
		return v.dropTurn(v.Self, "member.discarded", "released its turn: it is the leader, and goes last")
	}
	if v.hasFatalFailure() || v.lateFailure() != nil {
		return Step{} // the coordinator's part ends the run
	}
	to := v.successors(t.Member)
	switch {
	case len(to) == 0:
		return v.recordWait(&tracking.Waiting{
			Reason: reasons.HandOverRefused, Member: v.Self,
			Message: v.Self + " is the leader, and no other healthy voter can take over",
			Do:      "bring another voter back, or repair it; the upgrade then continues automatically",
		})
	case v.Local.Retry > 0 && v.Local.Refused != "":
		s := v.recordWait(&tracking.Waiting{
			Reason: reasons.HandOverRefused, Member: v.Self,
			Message: fmt.Sprintf("%s is the leader, and could not transfer leadership: %s", v.Self, v.Local.Refused),
			Do:      "nothing; it retries, with another member if there is one",
		})
		if s.Do == ActNothing {
			s.Wait = Soonest(s.Wait, v.Local.Retry)
		}
		return s
	case v.Local.Retry > 0:
		return Step{Wait: v.Local.Retry}
	}
	next := to[v.Local.Handovers%len(to)]
	if v.AwaitsLeader(t) {
		if v.rollbackBlocker() != "" {
			return Step{} // the coordinator's part skips the trial
		}
		// The quorum must outlast a successor that crashes, and an earlier crash must be known.
		if w := cmp.Or(v.laggingVoterWait("B", v.Self), v.quorumWithout("B", next)); w != nil {
			w.Member = v.Self
			return v.recordWait(w)
		}
	}
	if t.To == next {
		return Step{Do: ActHandOver, To: next}
	}
	s := v.TurnStep(v.Self, tracking.Prepared, "hands over leadership to "+next, func(n *tracking.Turn) {
		n.To, n.Since = next, t.Since
		n.Handovers++
	})
	s.Run.Log[len(s.Run.Log)-1].Type = "leader.hands-over"
	return s
}

// successors are the members that leadership may go to, best first: those that
// are done, so that it does not move again, and then the others. Members that the run goes
// on without are asked only if there is nobody else.
func (v View) successors(from string) []string {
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
