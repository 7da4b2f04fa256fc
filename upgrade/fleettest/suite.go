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

// TestFleet tests an implementation against the contract of [upgrade.Fleet], except for outages, which [TestOutage]
// covers. It also runs the suites for the fleet's record, archive store and membership.
//
// newFleet is called for each clause. It must create an empty fleet with the timing that the package documentation
// describes, and clean up with t.Cleanup. Each call of handle must return the Fleet of a new process; a clause needs at
// most eight. Clauses run in parallel, and have ended when TestFleet returns.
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

// TestOutage tests how an [upgrade.Fleet] behaves while its backend is unreachable. newFleet is as for [TestFleet], but
// also returns a switch: once setAway(true) has returned, no process of that fleet may reach the backend until
// setAway(false). The switch must not affect other fleets, because clauses run in parallel.
func TestOutage(t *testing.T, newFleet func(t *testing.T) (handle func() upgrade.Fleet, setAway func(bool))) {
	t.Run("contract", func(t *testing.T) {
		runClauses(t, outageClauses(), func(t *testing.T) (f backend) {
			f.handle, f.setAway = newFleet(t)
			return f
		})
	})
}

// A clause is one requirement of the contract. Its check returns an error instead of using a testing.T, so that it can
// itself be tested against broken fleets.
type clause struct {
	name, contract string
	check          func(context.Context, backend) error
	tries          int
}

// These are the values of clause.tries.
const (
	once  = 1
	timed = 3 // for clauses that a correct backend fails if the machine pauses long enough to miss heartbeats
)

// runClauses checks each rule of the contract in a parallel subtest. It retries rules that depend on timing, with a new
// backend for each attempt.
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

// try checks the contract rule c once, with a timeout. Cancelling the context afterwards stops the heartbeats of the
// members that the check has started.
func (c clause) try(ctx context.Context, f backend) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 3*time.Minute, fmt.Errorf("the clause %q takes too long", c.name))
	defer cancel()
	return c.check(ctx, f)
}

// mustForm starts a member for each ID, and fails the test unless all come to see each other as healthy.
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
