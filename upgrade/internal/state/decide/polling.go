package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// In a large cluster, almost every change of the run concerns another member's turn. If each of a thousand members read
// every change, the cost would be quadratic. Idle members therefore read the run rarely, and the leader notifies a
// member when it grants its turn. A notification permits nothing and may be lost, in which case the member finds its
// grant at its next read.
//
// While nothing is staged, no member writes on its own, unless a trial or a canary analysis has outlived its run. A
// cluster may therefore still have members without this library.

const (
	LargeCluster  = 10                     // up to this size, every member reads every change
	idleShare     = 600 * time.Millisecond // idle time, multiplied by the number of members
	idleMax       = 10 * time.Minute
	debounceShare = time.Millisecond // debounce time, multiplied by the number of members
	NotifyTime    = 2 * time.Second  // interval between notifications, and the timeout of each
)

// Polling returns how the local member throttles its reads after the step s. All results are zero in a small cluster.
//
//   - idleFor is how long it need not read the record.
//   - pollInterval is how often it checks meanwhile whether it has become the leader, or 0 if it cannot.
//   - debounce is how long it batches changes that do not concern it.
func (v *View) Polling(s Step) (idleFor, pollInterval, debounce time.Duration) {
	members := len(v.Members)
	if !v.Rules().throttlesReads() {
		return 0, 0, 0
	}

	if v.isIdle(s) {
		idleFor = min(time.Duration(max(members, LargeCluster))*idleShare, idleMax)
	}
	if self, _ := v.MemberOf(v.Self); self.Voter {
		pollInterval = v.pollInterval() // only voters can become the leader
	}
	debounce = time.Duration(members) * debounceShare
	return idleFor, pollInterval, debounce
}

// isIdle reports whether the local member, whose next step is step, only waits while others change the run. An idle
// member need not read those changes.
func (v *View) isIdle(step Step) bool {
	if step.Do != ActNothing || v.Leads() || v.Local.OnTrial {
		return false
	}
	for _, turn := range v.Run.Turns {
		if turn.To == v.Self {
			return false // this member may be about to become the leader
		}
	}

	if v.Run.Status != tracking.Working {
		// Without a run in progress, idling pays off only while late members catch up: each writes the run twice.
		// A member that has to catch up itself is not idle.
		onlyOthersCatchUp := len(v.Run.Fleet.CatchingUp) > 0 && v.CatchUpKind() == ""
		return onlyOthersCatchUp && v.hasReported()
	}

	if v.Run.Turn(v.Self) != nil {
		return false // the member follows the changes during its own turn
	}
	return v.Rules().onlyWaitsInRun()
}

// hasReported reports whether the local process has written its report.
func (v *View) hasReported() bool { return v.Reports[v.Self].Boot == v.Boot }

// isCheckedOrDone reports whether the local member has run its checks and waits for its grant, or has had its turn.
func (v *View) isCheckedOrDone() bool {
	return v.CheckResult(v.Self) != nil || v.TurnResult(v.Self) != nil
}

// PollsRestart reports whether the local member reads the run at each step of a rolling restart. A fleet's store
// reports changes only with heartbeats, which is too slow for a member that has drained.
func (v *View) PollsRestart() bool {
	restart := v.Run.Restart
	if !restart.InProgress() || restart.Turn == nil {
		return false
	}
	if restart.Turn.Member == v.Self {
		return true
	}
	return v.Rules().changesArriveLate() && v.Leads()
}

// UnderWay reports whether r is staging, staged or in progress. Only then do members keep their reports up to date.
func UnderWay(r *runstate.Run) bool {
	return r.Status == tracking.Staging || r.Status == tracking.Staged || r.Status == tracking.Working
}

// pollInterval returns how often to check leadership and health, which can change without a write to the record. It
// returns 0 if no polling is needed.
func (v *View) pollInterval() time.Duration {
	if !v.runNeedsPolling() {
		return 0
	}
	interval := v.Rules().membershipPoll()
	if interval == 0 {
		return 0
	}

	for _, turn := range v.Run.Turns {
		if turn.To == v.Self && turn.State == tracking.Prepared {
			return 20 * time.Millisecond // this member is about to become the leader
		}
	}
	return interval
}

// runNeedsPolling reports whether the run is in a state in which work can become due without a notification from the
// record.
func (v *View) runNeedsPolling() bool {
	switch v.Run.Status {
	case tracking.Staging, tracking.Working:
		return true
	case tracking.Staged:
		return v.Local.Standing.Stalled // a stalled store signals no change
	case tracking.Failed:
		// After such a failure, the leader still has to start the rollback or remove the run.
		return v.Run.GoesBack() || v.Run.Wish == tracking.Cancel
	}
	return false
}

// healthPollInterval returns how often a healthy member checks that it is still healthy.
func (v *View) healthPollInterval() time.Duration {
	if len(v.Members) > LargeCluster {
		return time.Second
	}
	return time.Second / 2
}

// Soonest returns the shorter of two waits, where 0 means no deadline.
func Soonest(a, b time.Duration) time.Duration {
	if a == 0 {
		return b
	}
	if b == 0 {
		return a
	}
	return min(a, b)
}
