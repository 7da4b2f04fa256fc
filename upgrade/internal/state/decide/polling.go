package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// In a cluster of many members nearly all of what happens during a run is the
// turn of somebody else. If each of a thousand members looked at each step of
// the others, a run would cost a million looks for every one that matters. So
// those that have no part look now and then, and whoever leads tells the one
// that gets its turn to look now. What is told permits nothing, and may be lost:
// then the member finds its grant at its next look.

const (
	LargeCluster  = 10                     // up to here everybody looks at everything
	idleShare     = 600 * time.Millisecond // of each member
	idleMax       = 10 * time.Minute
	debounceShare = time.Millisecond // of each member
	NotifyTime    = 2 * time.Second  // until the next, and for each
)

// Polling returns how often the local member looks, after the step s.
//
//	idleFor       do not read the record for so long
//	pollInterval  meanwhile look so often who leads; 0: this member cannot
//	debounce      let changes that do not concern it come together for so long
func (v View) Polling(s Step) (idleFor, pollInterval, debounce time.Duration) {
	n := len(v.Members)
	if n <= LargeCluster && !v.Fleet {
		return 0, 0, 0
	}
	if m, _ := v.MemberOf(v.Self); m.Voter {
		pollInterval = v.pollInterval() // nobody else can come to lead
	}
	debounce = time.Duration(n) * debounceShare
	idle := s.Do == ActNothing && v.Run.Status == tracking.Working && !v.Leads() && !v.Local.OnTrial &&
		v.Run.Turn(v.Self) == nil && (v.checkResult(v.Self) != nil || v.LastWord(v.Self) != nil || v.Fleet && v.Reports[v.Self].Boot == v.Boot)
	if v.Run.Status != tracking.Working && len(v.Run.Fleet.CatchingUp) > 0 { // each late member swaps the run twice
		idle = s.Do == ActNothing && !v.Leads() && !v.Local.OnTrial && v.Late() == "" && v.Reports[v.Self].Boot == v.Boot
	}
	for _, t := range v.Run.Turns {
		idle = idle && t.To != v.Self // leadership may be coming here
	}
	if idle {
		idleFor = min(time.Duration(max(n, LargeCluster))*idleShare, idleMax)
	}
	return idleFor, pollInterval, debounce
}

// PollsRestart reports whether the local member reads the run at each step of a rolling restart. A fleet's store
// reports changes only with heartbeats, which is too slow for a member that has drained.
func (v View) PollsRestart() bool {
	r := v.Run.Restart
	return r.InProgress() && r.Turn != nil && (r.Turn.Member == v.Self || v.Fleet && v.Leads())
}

// UnderWay reports whether r is being staged, is staged or works. Only then do members keep their
// reports up to date.
func UnderWay(r tracking.Run) bool {
	return r.Status == tracking.Staging || r.Status == tracking.Staged || r.Status == tracking.Working
}
