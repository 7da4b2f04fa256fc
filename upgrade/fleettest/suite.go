package fleettest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// TestFleet tests what upgrade.Fleet says, but for outages, and runs the suites of its record, its archives and its
// membership. It calls newFleet once per clause for an empty fleet, which has the timing that the package's comment
// asks for. Each call of handle returns the Fleet of one more process; a clause has at most eight.
//
// Clauses run in parallel, and have ended when TestFleet returns. newFleet cleans up with t.Cleanup.
func TestFleet(t *testing.T, newFleet func(t *testing.T) (handle func() upgrade.Fleet)) {
	t.Run("contract", func(t *testing.T) {
		runClauses(t, fleetClauses(), func(t *testing.T) backend { return backend{handle: newFleet(t)} })
		t.Run("Record", func(t *testing.T) {
			t.Parallel()
			trackingtest.TestStore(t, func(t *testing.T) (a, b tracking.Store) {
				f := backend{handle: newFleet(t)}
				return mustForm(t, f, "a")[0].Record(), f.handle().Record() // with and without Join
			})
		})
		t.Run("Archives", func(t *testing.T) {
			t.Parallel()
			archivetest.TestStore(t, func(t *testing.T) archive.Store { return newFleet(t)().Archives() })
		})
		t.Run("Join", func(t *testing.T) {
			t.Parallel()
			t.Log("a fleet needs no hooks: TestFleet and TestOutage have their own rules for faults")
			clustertest.TestMembership(t, func(t *testing.T) (all []cluster.Membership) {
				for _, p := range mustForm(t, backend{handle: newFleet(t)}, "b", "c", "a") {
					all = append(all, p.view)
				}
				return all
			})
		})
	})
}

// TestOutage tests what upgrade.Fleet says of a backend that is away. newFleet is as for TestFleet, and also returns a
// switch: once setAway(true) has returned no process of that fleet reaches the backend, until setAway(false). Other
// fleets must not be affected, for clauses run in parallel.
func TestOutage(t *testing.T, newFleet func(t *testing.T) (handle func() upgrade.Fleet, setAway func(bool))) {
	t.Run("contract", func(t *testing.T) {
		runClauses(t, outageClauses(), func(t *testing.T) (f backend) {
			f.handle, f.setAway = newFleet(t)
			return f
		})
	})
}

// A clause is one promise of the contract. It is a function of a backend, not of a testing.T, so that it can be tried
// on fleets that break it.
type clause struct {
	name, contract string
	check          func(context.Context, backend) error
	tries          int
}

// How often a clause is tried.
const (
	once  = 1
	timed = 3 // a correct backend fails it if the machine stands still for as long as a silence
)

func runClauses(t *testing.T, clauses []clause, newBackend func(*testing.T) backend) {
	for _, c := range clauses {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			err := c.try(t.Context(), newBackend(t))
			for n := 1; err != nil && n < c.tries; n++ {
				t.Logf("try %d of %d: %v", n, c.tries, err)
				err = c.try(t.Context(), newBackend(t))
			}
			if err != nil {
				t.Errorf("%v\nThe contract: %s", err, c.contract)
			}
		})
	}
}

// try checks c, and then ends the processes that it has started.
func (c clause) try(ctx context.Context, f backend) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 3*time.Minute, fmt.Errorf("the clause %q takes too long", c.name))
	defer cancel()
	return c.check(ctx, f)
}

func mustForm(t *testing.T, f backend, ids ...cluster.MemberID) []*process {
	t.Helper()
	var all []*process
	for _, id := range ids {
		all = append(all, f.start(t.Context(), id))
	}
	if err := awaitAllHealthy(t.Context(), all...); err != nil {
		t.Fatal(err)
	}
	return all
}
