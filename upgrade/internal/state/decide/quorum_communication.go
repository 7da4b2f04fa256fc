package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
)

// This file answers how the members of a quorum learn about each other: from the record, which reports every change at
// once, and by asking directly.

// currentReport relies on the reports only during a run. In a rolling restart or drain, only the member's reply counts.
func (q *quorumRules) currentReport(id string) runstate.Report {
	v := q.view()

	if v.Run.Restart.InProgress() && !UnderWay(&v.Run) {
		return v.Local.Replies[id]
	}
	return v.Reports[id]
}

func (q *quorumRules) confirmedBoot(member string) string { return q.Local.Replies[member].Boot }

func (*quorumRules) changesArriveLate() bool { return false }

func (q *quorumRules) throttlesReads() bool { return len(q.Members) > LargeCluster }

func (q *quorumRules) onlyWaitsInRun() bool { return q.view().isCheckedOrDone() }

// membershipPoll is half a second, and grows in clusters of more than ten members, where polling costs more.
func (q *quorumRules) membershipPoll() time.Duration {
	v := q.view()

	if v.Standalone() && v.Leads() {
		return 0 // there is no other member to watch
	}
	return max(500*time.Millisecond, time.Duration(len(v.Members))*50*time.Millisecond)
}

func (q *quorumRules) observeWaits(t *Timers, now time.Time) { t.observeWaits(now, q.view()) }
