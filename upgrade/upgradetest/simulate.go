package upgradetest

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A Sim configures [Simulate], which upgrades a cluster of simulated machines while it injects random faults. Each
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

	// Cluster creates the backends that the named members share. If nil, [NewFake] is used. It is called once, inside
	// the testing/synctest bubble.
	Cluster func(members []string) Cluster

	// Configure, if set, can change a member's configuration before each start of its process. The simulation then
	// wraps the backends and hooks, to observe their calls and inject faults. Configure must not change c.Started.
	Configure func(member string, c *upgrade.Config)
}

// A Cluster provides the shared backends for [Simulate], and the functions with which the simulation manipulates them.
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

// Simulate upgrades a simulated cluster under random faults, in its own testing/synctest bubble. Use it to test custom
// backends and hooks. If an invariant is violated, the test fails with the seed and the last events.
//
// # Invariants
//
// A run is one upgrade or rollback of the cluster, and a turn is one member's part of it.
//
//   - At most one member is down for a restart. If Configure enables waves, several may be, but never two that count
//     towards a quorum.
//   - A restart begins only with a recent permission, which the coordinator gave while a quorum remained without that
//     member. Another member must be the leader, unless the server is standalone or leadership cannot be transferred.
//   - Files change only after the member's claim of its turn is recorded, and once per attempt. The binary's path
//     always holds a complete binary, old or new.
//   - The leader gets its turn last.
//   - A member is accepted only if its new process runs the target, has synced, and was continuously ready for
//     MinHealthy.
//   - The end of a run confirms no binary. A binary that is still on trial stays only if it was ready for MinHealthy,
//     and no turn is granted until it is confirmed or rolled back.
//   - An accepted member fails a run only if it no longer has the new binary, or that binary has failed as the leader.
//     Kills count as crashes, so either may happen to a good release.
//   - States change only by legal transitions, made by the member that is entitled to them. Final states and a run's
//     plan never change, and its transcript only grows.
//   - When a run has finished, every member runs the target, except one that has rolled back locally and could not
//     report that yet.
//   - A rollback targets the last version that ran on all members before the current one.
//   - A failed run names the member and the reason. A cancelled run correctly reports each member's version.
//   - A member that joins or leaves during a run appears in the transcript before another turn is granted.
//   - Clients wait only between Drain and the restart: not while a member transfers leadership, is refused its restart,
//     or has returned its turn.
//   - Previous binaries are deleted only after a commit, never during a turn, and then on all members.
//   - Nothing that an active turn needs is deleted. In the end, no machine has leftover files, waiting clients or an
//     open journal.
//   - Once faults stop, every run ends within its time limits, and a run started afterwards finishes without reaching
//     any.
//
// # Determinism
//
// The members' calls to the record, the membership, the archives, the files and the application run one at a time,
// while all processes are blocked, in an order chosen by the seed. Crashes, lost replies and delays happen at these
// calls. A seed therefore repeats the same events as long as the code makes the same calls, although the random IDs of
// runs and processes differ.
//
// The seed does not control the Go runtime's choices, as in a select with several ready cases, so the same seed may
// occasionally take another path. Nor does it control the goroutines of a custom Cluster.
//
// Code between two calls is never interrupted. Failures inside a call are left to the contract tests, such as
// [TestReplacer].
func Simulate(t *testing.T, s Sim) {
	t.Helper()
	if out := s.run(t); out.err != nil {
		t.Errorf("seed %d: %v\n%s", s.Seed, out.err, out.log)
	}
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
			w := newWorld(t, s)
			w.mu.Lock()
			for _, change := range adjust {
				change(w)
			}
			w.mu.Unlock()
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
