package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// notServing returns the reason why m serves no clients, as far as the record shows; "" if it does.
func (v *View) notServing(m cluster.Member) string {
	id := string(m.ID)
	report := v.Reports[id]
	turn := v.Run.Turn(id)

	if turn != nil {
		startingUp := turn.State == tracking.Rejoining && !m.Healthy
		if turn.State == tracking.Restarting || startingUp {
			return reasons.NotBackYet
		}
	}

	switch {
	case v.stalled(id) && UnderWay(&v.Run):
		return reasons.NoProgress
	case !m.Healthy:
		return reasons.MemberUnhealthy
	case v.failsHealthRoute(id):
		return reasons.Drained
	case v.tooOld(v.runningVersion(id)):
		return reasons.Outdated
	case report.Presence.Hung:
		return reasons.NotRunning
	}

	// During its turn, a member reports its own trouble. An unwritable journal does not affect clients.
	if turn != nil {
		troubled := v.hasRejoinReport(*turn) && report.Rejoin.Trouble != ""
		if troubled && report.Rejoin.Reason != reasons.JournalNotWritable {
			return report.Rejoin.Reason
		}
		if wait := v.waitOf(id); wait != nil && wait.Reason == reasons.ServerNotReady {
			return reasons.ServerNotReady
		}
	}

	neverReported := v.Fleet && report.Boot == ""
	if report.Presence.Unready || neverReported {
		return reasons.ServerNotReady
	}
	return ""
}

// MembersServing returns the check that counts the serving members of a fleet, and warns if too few serve.
func (v *View) MembersServing() api.Check {
	serving := situation.CountServing(v.statusForServingCount())

	check := api.Check{
		ID:        api.CheckServing,
		Severity:  api.Warning,
		Skippable: true,
		Result:    api.Pass,
		At:        v.Now,
		Title:     serving.String() + ".",
		Seen:      serving.Why,
		Why:       "a member can send heartbeats and still refuse its clients",
	}

	// Only healthy members are expected to serve, since members-healthy reports those that do not respond.
	expected := max(serving.Needed, len(v.healthyIDs()))
	if serving.Count < expected {
		check.Result = api.Fail
		check.Fix.Text = "run status for the next steps"
	}
	return check
}

// statusForServingCount returns just enough of a status for situation.CountServing. Every member is marked as Healthy,
// so that only NotServing decides: it already has a reason for an unhealthy member.
func (v *View) statusForServingCount() *api.Status {
	status := api.Status{Fleet: v.StatusFleet()}
	for _, m := range v.Members {
		member := api.StatusMember{ID: string(m.ID), Healthy: true, NotServing: v.notServing(m)}
		status.Members = append(status.Members, member)
	}
	return &status
}

// CostOfStop describes the outage that begins if the local member stops now, or returns "" if the others can spare it.
// The view need not have the members' reports.
func (v *View) CostOfStop() string {
	if self, _ := v.MemberOf(v.Self); !self.Voter {
		return ""
	}

	var down []string
	othersUp := 0
	for _, m := range v.Members {
		id := string(m.ID)
		if !m.Voter || id == v.Self {
			continue
		}
		if m.Healthy && id != v.Holder() { // the holder of a drain may stop at any time
			othersUp++
		} else {
			down = append(down, id)
		}
	}

	voters, needed := v.Voters()
	if othersUp >= needed {
		return ""
	}

	cost := "this stop costs the quorum"
	if v.quorumless() {
		cost = "this stop leaves too few servers"
	}
	cost += fmt.Sprintf(": %d of %d are left, and %d are needed", othersUp, voters, needed)
	if len(down) > 0 {
		cost += "; down, stopping or drained: " + nameMembers(down)
	}
	return cost
}

// serves reports whether a fleet member can be relied on to serve clients: it sends heartbeats, is ready, can read the
// shared data, and is neither drained, on trial nor catching up. It needs the reports.
func (v *View) serves(member cluster.Member) bool {
	id := string(member.ID)
	if id == v.Holder() || !v.isHealthy(member) {
		return false
	}

	if v.vanishedAndNotReportedBack(id) {
		return false
	}

	report := v.Reports[id]
	if report.Boot == "" || report.Presence.Unready {
		return false
	}
	if v.tooOld(v.runningVersion(id)) {
		return false
	}
	return !v.OnTrial(id) && !slices.Contains(v.Run.Fleet.CatchingUp, id)
}

// vanishedAndNotReportedBack reports whether member id vanished in its turn of the current run, and has not reported
// the new version since. Its heartbeats may return before that report, and do not show that it serves.
func (v *View) vanishedAndNotReportedBack(id string) bool {
	lostInThisRun := id == v.Run.Wave.Lost && v.Run.Status == tracking.Working
	return lostInThisRun && v.runningVersion(id) != v.Run.Archive.Version
}
