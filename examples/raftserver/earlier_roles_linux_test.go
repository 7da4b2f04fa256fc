package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// The leader is a member of the last released commit that has no leader's trial, no watch and no checksums.
func TestEarlierLeader(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	released := committest.Build(t, sharedDir, committest.Fourth, "examples/raftserver", "main.version="+firstVersion)
	for name, test := range map[string]func(*testing.T, *testCluster){
		"released followers": testReleasedFollowers, "current followers": testCurrentFollowers,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newTestCluster(t)
			c.begin(released)
			test(t, c)
			c.lostNothing(t)
		})
	}
}

// A member that keeps crashing after its acceptance is the only one to roll back to the released binary. The next
// release finishes.
func testReleasedFollowers(t *testing.T, c *testCluster) {
	before := c.infos()
	c.stage(1, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--pause-after", "1")
	var accepted *node
	c.await("the run pauses", func() bool {
		s := c.status()
		for _, n := range c.nodes {
			done := func(m upgrade.StatusMember) bool { return m.ID == n.id && m.State == string(tracking.Done) }
			if slices.ContainsFunc(s.Members, done) {
				accepted = n
			}
		}
		return s.Paused != nil && accepted != nil
	})
	for crash := range 3 {
		if version := c.infos()[accepted.id].Version; version != versionName(1) {
			t.Fatalf("%s runs %s after %d crashes", accepted.id, version, crash)
		}
		accepted.running().Kill()
	}
	c.allRun(0)
	c.restartedOnly(before, accepted.id)

	c.run(upgradecmd.CodeOK, c.nodes[0], "unstage", "--yes")
	c.must(c.awaitHealthy(t.Context()))
	c.stage(2, faults.None)
	c.finishesWithoutTrial(2, "start")
}

// Followers with this code compare their checksums at a log entry, which the released leader has to apply too.
func testCurrentFollowers(t *testing.T, c *testCluster) {
	leader := c.leader()
	for _, n := range c.followers(leader) {
		n.stop()
		c.must(os.Rename(c.write("current", 0, faults.None), n.binary))
		c.must(n.start())
		c.must(n.awaitServing(t.Context()))
	}
	c.must(c.awaitHealthy(t.Context()))
	c.elect(leader)
	before := c.infos()
	c.expectRestart(upgradecmd.CodeRefused, c.followers(leader)[0], reasons.EarlierVersion, leader.id)
	c.expectRestart(upgradecmd.CodeRefused, leader)
	c.restartedOnly(before)
	c.stage(1, faults.None)
	c.elect(leader) // the load of staging may have caused an election
	plan := strings.Join(strings.Fields(c.run(upgradecmd.CodeOK, c.followers(leader)[0], "plan")), " ")
	if want := "has no trial as the leader, because the leader " + leader.id; !strings.Contains(plan, want) {
		t.Errorf("the plan lacks %q", want)
	}

	hasMarker := func() bool {
		log, err := os.ReadFile(filepath.Join(leader.dir, "data", "raft", "raft.db"))
		c.must(err)
		return bytes.Contains(log, []byte("checksum")) // the key of the record that marks a comparison
	}
	if hasMarker() {
		t.Fatal("the log has a marker before any comparison")
	}
	before = c.infos()
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--pause-after", "2")
	c.await("both followers are upgraded", func() bool { s := c.status(); return s.Paused != nil && s.Progress.Done == 2 })
	if !hasMarker() {
		t.Error("no checksums were compared")
	}
	_, err := leader.values(t.Context(), "none") // waits until it has applied the whole log
	c.must(err)
	c.restartedOnly(before, c.followers(leader)[0].id, c.followers(leader)[1].id)
	c.finishesWithoutTrial(1, "resume")
}

// elect restarts any other member that leads, until leader wins an election.
func (c *testCluster) elect(leader *node) {
	c.t.Helper()
	for try := 0; c.leader() != leader; try++ {
		if try == 20 {
			c.t.Fatalf("%s wins no election", leader.id)
		}
		n := c.leader()
		n.stop()
		c.must(n.start())
		c.must(n.awaitServing(c.t.Context()))
		c.must(c.awaitHealthy(c.t.Context()))
	}
}

// finishesWithoutTrial gives a command, and checks that the run installs a version without a leader's trial.
func (c *testCluster) finishesWithoutTrial(version int, command string) {
	c.t.Helper()
	c.run(upgradecmd.CodeOK, c.nodes[0], command)
	var s upgrade.Status
	c.await("the run is over", func() bool {
		if s = c.status(); s.Waiting != nil && s.Waiting.Reason == reasons.LeaderOnTrial {
			c.t.Fatalf("the run waits for a trial: %+v", s.Waiting)
		}
		return runEnded(&s)
	})
	tried := slices.ContainsFunc(s.Transcript.Lines, func(l tracking.Line) bool { return l.Type == "leader.accepted" })
	if s.Status != string(tracking.Finished) || tried || damagedIn(s) != nil {
		c.t.Errorf("want a finished run without a leader's trial or damage: %+v", s)
	}
	c.allRun(version)
}
