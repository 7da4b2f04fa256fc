package main

import (
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A released binary would not respect a reservation, so no member can be drained while one runs it.
func TestEarlierRefusesDrains(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	committest.Each(t, func(t *testing.T, commit string) {
		if committest.Before(committest.Sixth, commit) {
			return // later releases know drains
		}

		released := committest.Build(t, sharedDir, commit, "examples/raftserver", "main.version="+versionName(0))
		c := newTestCluster(t)
		c.begin(c.write("first", 0, faults.None))

		current := c.nodes[0]
		old := c.nodes[2]
		old.stop()
		c.must(os.Remove(old.binary))
		c.must(copyFile(released, old.binary))
		c.must(old.start())
		c.must(old.awaitServing(t.Context()))
		c.must(c.awaitHealthy(t.Context()))

		for _, drained := range []*node{current, old} {
			out := c.run(upgradecmd.CodeRefused, current, "drain", drained.id, "--yes")
			if !strings.Contains(out, reasons.EarlierVersion) || !strings.Contains(out, old.id) {
				t.Errorf("the refusal does not name %s and %s", reasons.EarlierVersion, old.id)
			}
		}

		if drain := c.status().RollingRestart; drain != nil {
			t.Errorf("a refused drain is in the record: %+v", drain)
		}
		c.lostNothing(t)
	})
}
