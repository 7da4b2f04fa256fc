package upgradetest_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

// newTarget stands for a function that returns a Target for your own Replacer, such as one that uses a privileged
// helper. This package's tests have a complete one.
func newTarget(t *testing.T) upgradetest.Target { return upgradetest.Target{} }

// The test of an implementation is one line.
func ExampleTestReplacer() {
	_ = func(t *testing.T) { upgradetest.TestReplacer(t, newTarget) }
	// Output:
}

// To test your own store, membership and hooks, simulate many seeds. Each upgrades a whole cluster under faults, and a
// failure can be reproduced from its seed.
func ExampleSimulate() {
	_ = func(t *testing.T) {
		for seed := uint64(1); seed <= 20; seed++ {
			upgradetest.Simulate(t, upgradetest.Sim{
				Seed: seed,
				Cluster: func(members []string) upgradetest.Cluster {
					c := upgradetest.NewFake(members)
					shared := trackingtest.NewMemory() // stands for your own store
					c.Record = func(member string) tracking.Store { return shared.Handle() }
					return c
				},
				Configure: func(member string, c *upgrade.Config) { c.MinHealthy = 5 * time.Second },
			})
		}
	}
	// Output:
}
