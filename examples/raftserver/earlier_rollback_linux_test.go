package main

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A cluster goes up and back in both directions between this library and the last one that observes no rollback.
func TestEarlierRollback(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	released := func(n int) string {
		return committest.Build(t, sharedDir, committest.Sixth, "examples/raftserver", "main.version="+versionName(n))
	}
	c := newTestCluster(t)
	c.begin(released(0))
	rollBack := func(to int, wantWarning bool) {
		t.Helper()
		output := c.run(upgradecmd.CodeOK, c.nodes[0], "rollback", "--yes", "--watch")
		warned := strings.Contains(strings.Join(strings.Fields(output), " "), "does not observe a rollback")
		if warned != wantWarning {
			t.Errorf("the rollback to %s has warned: %v", versionName(to), warned)
		}
		c.allRun(to)
		c.run(upgradecmd.CodeOK, c.nodes[0], "status", "--exit-code")
	}

	c.stage(1, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	rollBack(0, true)

	c.stage(2, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	c.stageBinary(3, released(3))
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	c.allRun(3)
	rollBack(2, false)

	for _, m := range c.status().Members {
		if m.Observation == nil {
			t.Errorf("%s does not observe its restored binary", m.ID)
		}
	}
	c.lostNothing(t)
}
