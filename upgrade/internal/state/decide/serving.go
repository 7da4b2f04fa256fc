package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// notServing returns the reason why m serves no clients, as far as the record shows; "" if it does.
func (v *View) notServing(m cluster.Member) string {
	id := string(m.ID)
	switch r, t := v.Reports[id], v.Run.Turn(id); {
	case t != nil && (t.State == tracking.Restarting || t.State == tracking.Rejoining && !m.Healthy):
		return reasons.NotBackYet
	case v.stalled(id) && UnderWay(&v.Run):
		return reasons.NoProgress
	case !m.Healthy:
		return reasons.MemberUnhealthy
	case v.failsHealthRoute(id):
		return reasons.Drained
	case v.tooOld(v.runningVersion(id)):
		return reasons.Outdated
	case r.Presence.Hung:
		return reasons.NotRunning
	case t != nil && v.hasRejoinReport(*t) && r.Rejoin.Trouble != "" && r.Rejoin.Reason != reasons.JournalNotWritable:
		return r.Rejoin.Reason
	case r.Presence.Unready, v.Fleet && r.Boot == "",
		t != nil && v.waitOf(id) != nil && v.waitOf(id).Reason == reasons.ServerNotReady:
		return reasons.ServerNotReady
	}
	return ""
}

// MembersServing returns the check that counts the serving members of a fleet, and warns if too few serve.
func (v *View) MembersServing() api.Check {
	s := api.Status{Fleet: v.StatusFleet()}
	for _, m := range v.Members {
		s.Members = append(s.Members, api.StatusMember{ID: string(m.ID), Healthy: true, NotServing: v.notServing(m)})
	}
	count := situation.CountServing(&s)
	k := api.Check{ID: api.CheckServing, Severity: api.Warning, Skippable: true, Result: api.Pass, At: v.Now,
		Title: count.String() + ".", Seen: count.Why, Why: "a member can send heartbeats and still refuse its clients"}
	if count.Count < max(count.Needed, len(v.healthyIDs())) { // members-healthy reports those that do not respond
		k.Result = api.Fail
		k.Fix.Text = "run status for the next steps"
	}
	return k
}

// CostOfStop describes the outage that begins if the local member stops now, or returns "" if the others can spare it.
// It needs only the members.
func (v *View) CostOfStop() string {
	if self, _ := v.MemberOf(v.Self); !self.Voter {
		return ""
	}

	var down []string
	left := 0
	for _, m := range v.Members {
		switch id := string(m.ID); {
		case !m.Voter, id == v.Self:
		case m.Healthy && id != v.Holder():
			left++
		default:
			down = append(down, id)
		}
	}

	voters, needed := v.Voters()
	if left >= needed {
		return ""
	}

	cost := "this stop costs the quorum"
	if v.quorumless() {
		cost = "this stop leaves too few servers"
	}
	cost += fmt.Sprintf(": %d of %d are left, and %d are needed", left, voters, needed)
	if len(down) > 0 {
		cost += "; down, stopping or drained: " + nameMembers(down)
	}
	return cost
}
