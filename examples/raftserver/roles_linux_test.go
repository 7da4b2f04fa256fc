package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A release whose Apply rejects every entry is rolled back at its canary. A snapshot of that state would permanently
// lose acknowledged writes, and the members request one twice a second.
func TestRejectedEntries(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	c := newTestCluster(t)
	c.memberEnv = []string{snapshotVariable + "=500ms"}
	c.begin(c.write("old", 0, faults.None))
	for _, n := range c.nodes {
		c.await(n.id+" has taken a snapshot", func() bool {
			taken, _ := filepath.Glob(filepath.Join(n.dir, "data", "raft", "snapshots", "*[0-9]"))
			return len(taken) > 0
		})
	}
	before := c.infos()
	c.stage(1, faults.Rejects)
	c.run(upgradecmd.CodeFailed, c.nodes[0], "start", "--watch")

	end := c.ending(tracking.KindUpgrade)
	if end.Reason != reasons.PutBack || end.Analysis == nil || end.Analysis.Verdict != tracking.VerdictFailed {
		t.Fatalf("want a rollback by canary analysis: %+v", end)
	}
	c.allRun(0)
	c.restartedOnly(before, end.FailedMember)
	c.must(c.endLoad(t.Context()))
	// Reads at the canary may have missed a key while the release ran there.
	if s := c.sum; s.Lost != 0 || s.Writes.Sent == 0 || s.Writes.Failed != 0 {
		t.Errorf("%d writes are lost, such as %s; writes %+v", s.Lost, s.FirstLost, s.Writes)
	}
	c.await("the note about the damage is removed", func() bool {
		_, err := os.Stat(filepath.Join(c.Dir, end.FailedMember, "."+product+".damaged"))
		return errors.Is(err, os.ErrNotExist)
	})
	c.await("no member is reported damaged", func() bool { return damagedIn(c.status()) == nil })
}

// A release that exits as soon as it leads costs the cluster its leader only for a while.
func TestCrashAsLeader(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "watchdog")
	for name, supervised := range map[string]bool{"supervisor": true, "watchdog": false} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newTestCluster(t)
			if !supervised {
				c.memberArgs = []string{"--supervised=false"}
			}
			c.begin(c.write("old", 0, faults.None))
			for _, n := range c.nodes {
				n.mu.Lock()
				n.stopping = !supervised // the demo does not start it again
				n.mu.Unlock()
			}
			before := c.infos()
			c.stage(1, faults.ExitsLeading)
			leader := c.leader() // the load of staging may have caused an election
			c.run(upgradecmd.CodeFailed, leader, "start", "--watch")

			if end := c.ending(tracking.KindUpgrade); end.Reason != reasons.LeaderFailed {
				t.Errorf("want the reason %s: %+v", reasons.LeaderFailed, end)
			}
			if end := c.ending(tracking.KindRollback); end.Result != tracking.EndFinished {
				t.Errorf("want a finished rollback: %+v", end)
			}
			c.allRun(0)
			c.restartedOnly(before, c.followers(leader)[0].id, c.followers(leader)[1].id)
			c.lostNothing(t)
			if t.Logf("longest gap in writes: %s", c.sum.Gap); c.sum.Gap > ms(30*time.Second) {
				t.Error("want at most 30 s")
			}
		})
	}
}
