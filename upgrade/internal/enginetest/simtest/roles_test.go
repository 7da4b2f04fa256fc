package simtest

import (
	"flag"
	"fmt"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

var roleSeeds = flag.String("simtest.roles", "", "simulate the defects of these seeds, such as 7 or 100-200")

// Without other faults, each defect is handled within its promised time.
func TestRoleSimulationCalm(t *testing.T) {
	tiertest.Slow(t)
	for _, d := range defects {
		t.Run(d.name, func(t *testing.T) {
			if d != crashingLeader && d != hangingFollower || testing.Short() || tiertest.Race {
				tiertest.Need(t, tiertest.CI)
			}
			out := simulateRoles(t, Sim{Seed: 1, Members: 3, Calm: true}, d, "")
			if out.err != nil {
				t.Fatalf("%v\n%s", out.err, out.log)
			}
			if out.seen[d.outcome] != 1 {
				t.Errorf("%q happens %d times, want once\n%s", d.outcome, out.seen[d.outcome], out.log)
			}
		})
	}
}

// The first member wins an election before it is done with its turn, and before the old leader has sent its traffic.
func TestElectionDuringATurn(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, tc := range []struct {
		defect *defect
		at     tracking.State
		want   string
	}{
		{hangingLeader, tracking.Rejoining, leaderFailed},
		{hangingLeader, tracking.Accepted, leaderFailed},
		{hangingLeader, tracking.Done, leaderFailed},
		{frozenLeader, tracking.Rejoining, "failed: " + reasons.PutBack},
		{failingLeader, tracking.Rejoining, leaderFailed},
	} {
		t.Run(fmt.Sprintf("%s/%s", tc.defect.name, tc.at), func(t *testing.T) {
			out := simulateRoles(t, Sim{Seed: 1, Members: 3, Calm: true}, tc.defect, tc.at)
			if out.err != nil || out.seen[tc.want] != 1 || out.seen[electedInTurn] != 1 {
				t.Errorf("%v; want once %q and %q\n%s", out.err, electedInTurn, tc.want, out.log)
			}
		})
	}
}

// The test runs each defect under random faults, or the requested seeds. roles_check_test.go has the invariants.
func TestRoleSimulation(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	n := uint64(len(defects))
	first, last := uint64(0), 2*n-1
	seen := map[string]int{}
	switch {
	case *roleSeeds != "":
		first, last = seedRange(t, *roleSeeds)
	case tiertest.Runs(t, tiertest.Proof):
		for from, i := tiertest.Seed(t), uint64(0); i < 8*n; i++ {
			simulateDefect(t, from+i, seen)
		}
	}
	for seed := first; seed <= last; seed++ {
		simulateDefect(t, seed, seen)
	}
	logCounts(t, seen)
	for _, d := range defects {
		if seen[d.outcome] == 0 && *roleSeeds == "" {
			t.Errorf("no seed shows %q", d.outcome)
		}
	}
}

// defectOf returns the defect and the number of members that seed chooses.
func defectOf(seed uint64) (d *defect, members int) {
	n := uint64(len(defects))
	return defects[seed%n], []int{3, 3, 5, 4}[seed/n%4]
}

// simulateDefect runs the simulation of the defect that seed chooses, and counts what has happened.
func simulateDefect(t *testing.T, seed uint64, seen map[string]int) {
	t.Helper()
	d, members := defectOf(seed)
	t.Run(fmt.Sprintf("%s/%d members", d.name, members), func(t *testing.T) {
		out := simulateRoles(t, Sim{Seed: seed, Members: members}, d, "")
		if out.err != nil {
			t.Errorf("seed %d: %v\n%s\nagain: %s -simtest.roles=%[1]d", seed, out.err, out.log,
				"go test ./upgrade/internal/enginetest/simtest -run 'TestRoleSimulation$'")
		}
		for what, n := range out.seen {
			seen[what] += n
		}
	})
}
