package main

import (
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// installReleased manually installs the first version on n, built with a released commit.
func (c *testCluster) installReleased(n *node, commit string) {
	c.t.Helper()
	binary := releasedBinary(c.t, commit, versionName(0))
	n.stop()
	c.must(os.Remove(n.binary))
	c.must(show.CopyFile(binary, n.binary))
	c.must(n.start())
	c.must(n.awaitServing(c.t.Context()))
	c.must(c.awaitHealthy(c.t.Context()))
}

// wantSentThroughOldest checks that output names the member n, and the version to install first.
func wantSentThroughOldest(t *testing.T, output string, n *node) {
	t.Helper()
	want := n.id + " runs " + versionName(0) + ", which was built with a leaderlast older than 0.7.0; " +
		"install a release built with 0.7.0 first"
	if !strings.Contains(strings.Join(strings.Fields(output), " "), want) {
		t.Errorf("want %q in:\n%s", want, output)
	}
}

// A member whose library is too old keeps a cluster from draining and upgrading, until the operator excludes it. It
// does not keep the others from rolling back.
func TestTooOldMember(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	c := newTestCluster(t)
	c.begin(c.write("first", 0, faults.None))
	current, old := c.nodes[0], c.nodes[2]
	c.stage(1, faults.None)
	c.installReleased(old, committest.TooOld)
	run := func(code int, args ...string) string {
		t.Helper()
		return c.run(code, current, append(args, "--endpoint", current.url)...)
	}
	wantVersion := func(version int) {
		t.Helper()
		for id, info := range c.infos() {
			want := versionName(version)
			if id == old.id {
				want = versionName(0)
			}
			if info.Version != want {
				t.Errorf("%s runs %s, want %s", id, info.Version, want)
			}
		}
	}

	wantSentThroughOldest(t, run(upgradecmd.CodeRefused, "drain", current.id, "--yes"), old)
	wantSentThroughOldest(t, run(upgradecmd.CodeRefused, "start"), old)

	run(upgradecmd.CodeOK, "start", "--forget", old.id, "--watch")
	wantVersion(1)

	run(upgradecmd.CodeOK, "rollback", "--yes")
	wantVersion(0)
	c.lostNothing(t)
}

// A coordinator with the oldest library version permits an upgrade although a member is too old. The canary ends that
// run before any other member has changed.
func TestCanaryRefusesTooOldMember(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	c := newTestCluster(t)
	c.begin(releasedBinary(t, committest.Oldest, versionName(0)))
	c.stage(1, faults.None)
	old := c.nodes[2] // it is not the canary
	c.installReleased(old, committest.TooOld)

	c.run(upgradecmd.CodeFailed, c.nodes[0], "start", "--watch", "--endpoint", c.nodes[0].url)

	wantSentThroughOldest(t, *c.status().FinalState, old)
	for id, info := range c.infos() {
		if info.Version != versionName(0) {
			t.Errorf("%s runs %s", id, info.Version)
		}
	}
	c.lostNothing(t)
}
