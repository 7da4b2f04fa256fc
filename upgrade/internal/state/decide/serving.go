package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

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
	if v.Rules().Quorumless() {
		cost = "this stop leaves too few servers"
	}
	cost += fmt.Sprintf(": %d of %d are left, and %d are needed", othersUp, voters, needed)
	if len(down) > 0 {
		cost += "; down, stopping or drained: " + NameMembers(down)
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
	if v.TooOldForData(v.RunningVersion(id)) {
		return false
	}
	return !v.OnTrial(id) && !slices.Contains(v.Run.Fleet.CatchingUp, id)
}

// vanishedAndNotReportedBack reports whether member id vanished in its turn of the current run, and has not reported
// the new version since. Its heartbeats may return before that report, and do not show that it serves.
func (v *View) vanishedAndNotReportedBack(id string) bool {
	lostInThisRun := id == v.Run.Wave.Lost && v.Run.Status == tracking.Working
	return lostInThisRun && v.RunningVersion(id) != v.Run.Archive.Version
}
