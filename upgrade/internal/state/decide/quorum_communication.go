package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
)

// This file answers how the members of a quorum learn about each other: from the record, which reports every change at
// once, and by asking directly.

// currentReport relies on the reports only during a run. In a rolling restart or drain, only the member's reply counts.
func (v quorumRules) currentReport(id string) runstate.Report {
	if v.Run.Restart.InProgress() && !UnderWay(&v.Run) {
		return v.Local.Replies[id]
	}
	return v.Reports[id]
}

func (v quorumRules) confirmedBoot(member string) string { return v.Local.Replies[member].Boot }

func (quorumRules) changesArriveLate() bool { return false }

func (v quorumRules) throttlesReads() bool { return len(v.Members) > LargeCluster }

func (v quorumRules) onlyWaitsInRun() bool { return v.isCheckedOrDone() }

// membershipPoll is half a second, and grows in clusters of more than ten members, where polling costs more.
func (v quorumRules) membershipPoll() time.Duration {
	if v.Standalone() && v.Leads() {
		return 0 // there is no other member to watch
	}
	return max(500*time.Millisecond, time.Duration(len(v.Members))*50*time.Millisecond)
}

func (v quorumRules) observeWaits(t *Timers, now time.Time) { t.observeWaits(now, v.View) }
