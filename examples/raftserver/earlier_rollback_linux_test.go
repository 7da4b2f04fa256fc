package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A cluster goes up and back in both directions between this library and the oldest.
func TestEarlierRollback(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	released := func(n int) string {
		return releasedBinary(t, committest.Oldest, versionName(n))
	}
	c := newTestCluster(t)
	c.begin(released(0))
	rollBack := func(to int) {
		t.Helper()
		c.run(upgradecmd.CodeOK, c.nodes[0], "rollback", "--yes", "--watch")
		c.allRun(to)
		c.run(upgradecmd.CodeOK, c.nodes[0], "status", "--exit-code")
	}

	c.stage(1, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	rollBack(0)

	c.stage(2, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	c.stageBinary(3, released(3))
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	c.allRun(3)
	rollBack(2)

	for _, m := range c.status().Members {
		if m.Observation == nil {
			t.Errorf("%s does not observe its restored binary", m.ID)
		}
	}
	c.lostNothing(t)
}
