package decide

import (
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
		k.Result, k.Fix.Text = api.Fail, "run status for the next steps"
	}
	return k
}
