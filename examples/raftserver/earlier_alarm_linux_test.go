package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A cluster upgrades from the oldest library version, and then to another binary with it. The release in between
// crashes on one member.
func TestEarlierAlarm(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	released := func(n int) string {
		return releasedBinary(t, committest.Oldest, versionName(n))
	}
	c := newTestCluster(t)
	c.begin(released(0))
	// alarmed reports whether the leader has stored an alarm.
	alarmed := func() bool {
		s := c.status()
		stored := slices.ContainsFunc(s.Transcript.Lines, func(l tracking.Line) bool { return l.Type == "canary.alarm" })
		return stored && s.Analysis != nil && s.Analysis.Alarm != ""
	}
	// crash kills a member once its crashes count, and waits until it has counted that many.
	crash := func(n *node, crashes int) {
		c.await(n.id+" is observed", func() bool {
			b := c.observation(n)
			return b.Running && !b.Recovering && b.Witness != 0
		})
		n.running().Kill()
		c.await("the crash is counted", func() bool { return c.observation(n).Crashes == crashes })
	}

	c.stage(1, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--pause-after", "1")
	var first *node
	c.await("the run pauses", func() bool {
		s := c.status()
		i := slices.IndexFunc(s.Members, func(m upgrade.StatusMember) bool { return m.State == string(tracking.Done) })
		if i >= 0 {
			first = c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.id == s.Members[i].ID })]
		}
		return s.Paused != nil && first != nil
	})
	crash(first, 1)
	crash(first, 2)
	c.await("the released leader raises the alarm", alarmed)
	c.run(upgradecmd.CodeOK, c.nodes[0], "resume")
	c.await("the run is held or over", func() bool { s := c.status(); return s.Paused != nil || runEnded(&s) })
	c.run(upgradecmd.CodeOK, c.nodes[0], "resume")
	c.await("the run is over", func() bool { s := c.status(); return runEnded(&s) })
	c.allRun(1)

	// The alarm of a current leader neither holds the released binary, nor outlasts the upgrade to it.
	c.stage(2, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	crash(first, 1)
	crash(first, 2)
	c.await("the current leader raises the alarm", alarmed)
	c.stageBinary(3, released(3))
	c.run(upgradecmd.CodeAlarm, c.nodes[0], "status", "--exit-code")
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	c.allRun(3)
	c.run(upgradecmd.CodeOK, c.nodes[0], "status", "--exit-code")
	c.lostNothing(t)
}

// observation returns the fields of a member's journal that describe its observation.
func (c *testCluster) observation(n *node) (b struct {
	Running, Recovering bool
	Witness, Crashes    int
}) {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(filepath.Dir(n.binary), "."+product+".upgrade.json"))
	c.must(err)
	c.must(json.Unmarshal(text, &struct{ Bake any }{&b}))
	return b
}

// stageBinary stages a binary that was built elsewhere as version n.
func (c *testCluster) stageBinary(n int, binary string) {
	c.t.Helper()
	path := filepath.Join(c.Dir, releasePath)
	c.must(os.Remove(path))
	c.must(show.CopyFile(binary, path))

	var err error
	c.digests[n], err = show.FileDigest(path)
	c.must(err)
	c.stageWritten(n)
}
