package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// TestMembership tests that an implementation meets the contract of [cluster.Membership] in a healthy cluster. It calls
// newCluster once per subtest for the Memberships of all members of a running cluster, in any order. Return three for a
// full test, or one for a standalone server. newCluster should clean up with t.Cleanup.
//
// A cluster is given 30 seconds to find a leader and to become healthy.
//
// TestMembership causes no faults, so it passes an implementation that calls every member healthy. It logs the rules
// that it leaves untested. For more than one member, use TestCluster.
func TestMembership(t *testing.T, newCluster func(t *testing.T) []cluster.Membership) {
	testClauses(t, newCluster)
	Cluster{}.logUntested(t)
}

// A Cluster is a running cluster, with optional hooks that cause faults in it. The hooks need three or more members,
// all of them voters. One member has a fault at a time. A hook returns once the fault is in effect, and the suite
// calls the returned function exactly once to end it.
type Cluster struct {
	// Members has the Membership of every member, in any order.
	Members []cluster.Membership

	// Stop shuts a member down without removing it from the cluster. The function restart starts it again with its
	// data, and returns its new Membership.
	Stop func(id cluster.MemberID) (restart func() cluster.Membership)

	// CutOff blocks all traffic between a running member and the others, in both directions, including health probes.
	// Drop the traffic if you can: a refused connection does not reveal a missing timeout.
	CutOff func(id cluster.MemberID) (reconnect func())

	// Stall blocks a member's state machine before it applies the next entry of Write. The member still answers, and
	// stores the log. Stall requires Write.
	Stall func(id cluster.MemberID) (resume func())

	// Write commits a new entry for the state machine through the member via. It may fail if via does not lead, and
	// block if via is stalled: the suite retries on other members, from other goroutines. Set Write if the members
	// replicate a log and elect their leader.
	Write func(ctx context.Context, via cluster.MemberID) error
}

// TestCluster is TestMembership with faults. It calls newCluster once more, applies each hook to a follower and then to
// the leader of that cluster, and tests these rules:
//
//   - Stop and CutOff: the others list the member as an unhealthy voter, and each other as healthy. With Write, they
//     also agree on a leader among themselves, and can Sync.
//   - CutOff: on the member itself, Members fails or shows no healthy peer. With Write, its Sync fails.
//   - Stall: on the member itself, Members works and sets Replicated, and Sync waits until its context is done. The
//     member may count as healthy or not.
//   - Afterwards all members are healthy, agree on a leader, and can Sync.
//
// The cluster has 30 seconds to reach each state, and a call of Members has two. Rules that need a missing hook are
// logged as "not tested"; see them with go test -v.
func TestCluster(t *testing.T, newCluster func(t *testing.T) Cluster) {
	testClauses(t, func(t *testing.T) []cluster.Membership { return newCluster(t).Members })
	t.Run("faults", func(t *testing.T) {
		c := newCluster(t)
		c.Members = slices.Clone(c.Members) // a restart replaces one
		c.logUntested(t)
		for _, f := range c.faults() {
			for _, role := range []string{"follower", "leader"} {
				if f.inject == nil || t.Failed() { // after a failure, the state of the cluster is unknown
					continue
				}
				t.Run(f.hook+" "+role, func(t *testing.T) {
					found, err := c.testFault(t.Context(), newGroup(c.Members), f, role == "leader")
					if err != nil {
						t.Error(err)
					}
					for _, v := range found {
						t.Errorf("%s: %v\nThe contract: %s", v.name, v.err, v.contract)
					}
				})
			}
		}
	})
}

// logUntested logs the contract rules that cannot be checked, because c lacks a hook that they need, such as one to
// stop a member. It does not skip the test: some hooks make no sense for a backend, and a CI may reject skipped tests.
func (c Cluster) logUntested(t *testing.T) {
	t.Helper()
	if names := c.untested(); len(names) > 0 {
		t.Logf("not tested, for lack of hooks (see clustertest.TestCluster): %s", strings.Join(names, ", "))
	}
}

// newGroup bundles the members under test with the default time limits: timeout to wait for an expected event, and
// quiet to watch for one that must not happen.
func newGroup(handles []cluster.Membership) group {
	return group{handles: handles, timeout: 30 * time.Second, quiet: 300 * time.Millisecond}
}

// testClauses checks each rule of the Membership contract in its own subtest, on a new cluster.
func testClauses(t *testing.T, newCluster func(t *testing.T) []cluster.Membership) {
	for _, c := range clauses() {
		t.Run(c.name, func(t *testing.T) {
			handles := newCluster(t)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if err := c.check(ctx, newGroup(handles)); err != nil {
				t.Errorf("%v\nThe contract: %s", err, c.contract)
			}
		})
	}
}

// A clause is one rule of the Membership contract. Its check returns an error instead of using a testing.T, so that it
// can itself be tested on broken clusters.
type clause struct {
	name, contract string
	check          func(context.Context, group) error
}

// A group holds the members under test, and the time limits of the checks.
type group struct {
	handles []cluster.Membership
	timeout time.Duration // how long to wait for an expected state
	quiet   time.Duration // how long to watch for an event that must not happen
}

// A view is what one member sees.
type view struct {
	of      cluster.Membership
	members []cluster.Member
}

// leader returns the ID of the member that leads in v, "" if none does.
func (v view) leader() cluster.MemberID {
	for _, m := range v.members {
		if m.Leader {
			return m.ID
		}
	}
	return ""
}

// views returns the result of Members on each member.
func (g group) views(ctx context.Context) ([]view, error) {
	var all []view
	for _, h := range g.handles {
		members, err := h.Members(ctx)
		if err != nil {
			return nil, fmt.Errorf("Members of %s: %w", h.Self(), err)
		}
		all = append(all, view{h, members})
	}
	return all, nil
}

// until polls the views of all members until ok accepts them. On timeout it returns the last error. It polls because a
// Membership has no change notification, and members may learn of a change late.
func (g group) until(ctx context.Context, ok func([]view) error) error {
	return g.retry(ctx, func(ctx context.Context) error {
		all, err := g.views(ctx)
		if err != nil {
			return err
		}
		return ok(all)
	})
}

// keepChecking verifies that a condition stays true: it calls check at every interval for the duration g.quiet, and
// returns its first error.
func (g group) keepChecking(interval time.Duration, check func() error) error {
	end := time.After(g.quiet)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		if err := check(); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-end:
			return nil
		}
	}
}

// retry calls f until it returns nil, for at most g.timeout.
func (g group) retry(ctx context.Context, f func(context.Context) error) (last error) {
	ctx, cancel := context.WithTimeoutCause(ctx, g.timeout, errTimeout)
	defer cancel()
	tick := time.NewTicker(g.timeout / 1000)
	defer tick.Stop()
	for {
		err := f(ctx)
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil { // an interrupted attempt explains nothing
			last = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("after %v still: %w", g.timeout, last)
		}
	}
}

var (
	errTimeout = errors.New("it takes too long")
	errHangs   = errors.New("the call does not return")
)

// awaitLeader waits until all members agree on a leader, and returns the leader's Membership.
func (g group) awaitLeader(ctx context.Context) (leader cluster.Membership, err error) {
	err = g.until(ctx, func(all []view) error {
		id := all[0].leader()
		for _, v := range all {
			switch got := v.leader(); {
			case got == "":
				return fmt.Errorf("%s sees no leader", v.of.Self())
			case got != id:
				return fmt.Errorf("%s sees leader %s, %s sees %s", all[0].of.Self(), id, v.of.Self(), got)
			}
			if v.of.Self() == id {
				leader = v.of
			}
		}
		if leader == nil || leader.Self() != id {
			return fmt.Errorf("the leader %s is none of the members under test", id)
		}
		return nil
	})
	return leader, err
}

// bounded calls f, and fails with errHangs if f has not returned after g.timeout.
func (g group) bounded(f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-time.After(g.timeout):
		return fmt.Errorf("%w within %v", errHangs, g.timeout)
	}
}
