package decide

import (
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The search of drains tries every order of these events, with the real Next and the real decisions about requests:
//
//   - The caller on a machine requests a drain, withdraws it, or falls silent. After a yes it stops its member at any
//     later time. The member looks healthy until then, and its machine may never return.
//   - A member takes a step, with or without expired limits. It may crash, be elected while it is drained, or be
//     evicted from a fleet, which may also halt.
//   - An operator cancels, or requests an upgrade, a rolling restart or a rollback, which the members then carry out.
//
// A write is atomic with its decision, as compare-and-swap makes it. The membership and the reports are current, and
// the record can be written without a quorum. The model omits hooks, failing checks and releases, trials, waves,
// hand-overs, non-voters and lost commits. An operator repeats a blocked rollback in time.
//
// The invariants and liveness properties:
//
//	D1   a caller is told yes only while its member is drained, holds the reservation, and the others can spare it
//	D2   no more members may stop or are restarting than the quorum or MinAvailable allows; a yes stops counting once
//	     an operator has cancelled it, or its process has crashed
//	D3   a reservation ends only with a new process that has stayed ready, or with a cancellation
//	D4   only the caller's request makes a reservation
//	D5   nothing begins beside a drain, except a rollback beside a reservation; no drain begins or succeeds in a run
//	D6   such a rollback never gives the holder a turn or leadership, and never counts it as up
//	D7   a rollback that the holder blocks names it, and no drain begins before the rollback is repeated
//	D8   while the holder is evicted, every other drain fails
//	D9   a drain changes no other field of the run
//	D10  leadership is never transferred to a member that is down, or may stop
//	DL1  the members alone can reach an end at which only a holder is out of rotation, even if no machine returns
//	DL2  a drained leader can give up leadership without a timeout, if another member can lead

// A drainConfig configures one search. Member m0 leads at the start.
type drainConfig struct {
	members      int
	minAvailable int  // if set, the members are a fleet
	fixedLeader  bool // only m0 leads, and cannot transfer leadership
	allowOutage  bool // in every request

	callers  int // how many machines have a caller, from m0 on
	outdated int // how many members, from the last on, run the rollback target; in a fleet they catch up

	requests    []callKind // what an operator may begin
	maxLaunches int        // how many of those requests may succeed
	cancels     bool       // an operator may cancel at any time
	halts       bool       // a fault may halt the fleet
	maxFaults   int

	yesOutlastsCrash bool        // D2 still counts a yes after the process has crashed
	mislead          func(*View) // hides a fact from the real functions, to show that the search notices
	only             string      // the only property that is checked; "" for all
	milestones       []milestone
}

func (c *drainConfig) fleet() bool { return c.minAvailable > 0 }

// A drainSearch holds the configuration and caches of one search.
type drainSearch struct {
	drainConfig
	records  drainRecords
	outcomes map[callKey]*drainOutcome
	missing  []milestone // not reached so far
}

// start returns the world after a finished upgrade to currentVersion.
func (s *drainSearch) start() drainWorld {
	run := runstate.Run{
		ID: "earlier", Status: tracking.Finished, Archive: runstate.Archive{Version: currentVersion.String()},
		Ran: []string{previousVersion.String(), currentVersion.String()},
	}
	if s.fleet() {
		run.Fleet.Target.Version = currentVersion.String()
		run.Fleet.Before.Version = previousVersion.String()
		run.Fleet.Past = []string{previousVersion.String()}
	}

	var w drainWorld
	w.record = s.records.store(run)
	for i := range s.members {
		w.members[i].version = currentVersion
		if i >= s.members-s.outdated {
			w.members[i].version = previousVersion
		}
	}
	return w
}

// explore returns the number of states, and the first property that is broken, with the events that lead there.
func (c drainConfig) explore() (states int, broken string) {
	s := &drainSearch{
		drainConfig: c, records: drainRecords{}, outcomes: map[callKey]*drainOutcome{},
		missing: slices.Clone(c.milestones),
	}

	g := exploreFrom(s.start(), s.successors)
	if s.checks("DL1") {
		g.requireReachable("DL1: the members cannot reach an end", s.isSettled, byTimeout)
	}
	if s.checks("DL2") {
		g.requireReachable("DL2: a drained member keeps leading", s.hasNoDrainedLeader, byProtocol)
	}

	if g.broken == "" && len(s.missing) > 0 {
		return len(g.worlds), "the search never saw that " + string(s.missing[0])
	}
	return len(g.worlds), g.broken
}

func TestModelDrain(t *testing.T) {
	for _, c := range drainSearches {
		if !searched(t, c.size) {
			continue
		}

		t.Run(c.name, func(t *testing.T) {
			t.Parallel()

			began := time.Now()
			states, broken := c.config.explore()
			t.Logf("%d states, %v", states, time.Since(began).Round(time.Millisecond))
			if broken != "" {
				t.Error(broken)
			}
		})
	}
}
