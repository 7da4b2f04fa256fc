package simtest

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A Sim configures a simulation, which upgrades a cluster of simulated machines while it injects random faults. Each
// machine has a binary, a journal and an archive store that outlive its processes, and each process runs a real
// [upgrade.Orchestrator]. The zero Sim is ready for use.
type Sim struct {
	// Seed determines all random choices of the simulation: members, faults, operator commands, and the order of the
	// members' calls.
	Seed uint64

	// Members is the initial number of machines. If zero, it is chosen at random from Seed.
	Members int

	// Calm disables fault injection.
	Calm bool

	// Maintenance adds rolling restarts, and drains with reboots.
	Maintenance bool

	// Cluster creates the backends that the named members share. If nil, [NewFake] is used. It is called once, inside
	// the testing/synctest bubble.
	Cluster func(members []string) Cluster

	// Configure, if set, can change a member's configuration before each start of its process. The simulation then
	// wraps the backends and hooks, to observe their calls and inject faults. Configure must not change c.Started.
	Configure func(member string, c *upgrade.Config)
}

// A Cluster provides the shared backends for a [Sim], and the functions with which the simulation manipulates them.
// It must work in a testing/synctest bubble, so it may block only on channels and timers. Record and Membership are
// required. If another function is nil, its event never happens.
type Cluster struct {
	// Record returns a member's handle to the shared upgrade state. It is called at each start of that member.
	Record func(member string) tracking.Store
	// Membership returns a member's view of the cluster. It is called at each start of that member, and to find the
	// leader.
	Membership func(member string) cluster.Membership

	// Answers sets whether the other members can reach member. The simulation calls it when a process starts or dies,
	// and around network partitions.
	Answers func(member string, yes bool)

	// Elect elects a leader if the cluster has no reachable one.
	Elect func()

	// Lead makes member the leader, as if by an election. An empty name leaves the cluster without a leader.
	Lead func(member string)

	// Add adds member to the cluster, as a voter or a non-voter.
	Add func(member string, voter bool)
	// Remove removes member from the cluster.
	Remove func(member string)
}

// An outcome is the result of one simulation.
type outcome struct {
	err   error
	log   string // last events
	steps int
	took  time.Duration // in simulated time
	seen  map[string]int
	trace uint64 // a hash of all scheduled calls, in order
}

// run runs the simulation in a subtest, and returns its outcome. The functions in adjust change the world before its
// first step.
func (s Sim) run(t *testing.T, adjust ...func(*world)) (out outcome) {
	t.Helper()
	ok := t.Run(fmt.Sprintf("seed=%d", s.Seed), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, s, adjust)
			begin := time.Now()
			out.err = w.play()
			w.end()
			if out.err == nil {
				out.err = w.violation
			}
			out.log, out.steps, out.took, out.seen = w.log.String(), w.steps, time.Since(begin), w.seen
			out.trace = w.trace.Sum64()
		})
	})
	if !ok && out.err == nil {
		out.err = fmt.Errorf("the simulation itself failed")
	}
	return out
}
