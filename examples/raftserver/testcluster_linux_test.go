package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A testCluster is three members under a light load, which a test upgrades with the commands of this code. Its methods
// end the test if they fail.
type testCluster struct {
	*demo
	t       *testing.T
	api     *httpapi.Client
	digests map[int]string // digests of the binaries, by version
}

func newTestCluster(t *testing.T) *testCluster {
	c := &testCluster{demo: newTestDemo(t), t: t, digests: map[int]string{}}
	c.memberTimeout = waitLimit
	t.Cleanup(func() {
		for _, n := range c.nodes {
			n.stop()
			(&box{node: n}).killProcesses() // a watchdog, or the server that it has become
		}
	})
	return c
}

func (c *testCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// write makes version n of this code at a path below the cluster's directory, and returns the full path.
func (c *testCluster) write(path string, n int, way faults.Kind) string {
	c.t.Helper()
	path = filepath.Join(c.Dir, path)
	c.digests[n] = writeRelease(c.t, path, n, way)
	return path
}

// begin starts all members with a binary of version 0, and then the load.
func (c *testCluster) begin(binary string) {
	c.t.Helper()
	c.startMembers(binary)
	c.startClients()
}

// startMembers starts all members with a binary of version 0.
func (c *testCluster) startMembers(binary string) {
	c.t.Helper()
	ctx := c.t.Context()
	c.must(show.CopyFile(binary, c.Binary))
	c.must(c.Quiet(ctx, "upgrade", "keygen", "--no-password", "--out", "release"))
	c.must(c.start(ctx))
	c.must(c.awaitHealthy(ctx))
	c.must(os.Remove(c.Binary))
	c.write(product, 0, faults.None)
	var err error
	c.digests[0], err = show.FileDigest(binary)
	c.must(err)
	c.api, err = c.newClient()
	c.must(err)
}

// startClients starts the load.
func (c *testCluster) startClients() {
	c.load = startLoad(c.t.Context(), "load", 200*time.Millisecond, c.nodes, c.client)
	c.t.Cleanup(c.load.abort)
}

// stage makes the release of version n, and stages it.
func (c *testCluster) stage(n int, way faults.Kind) {
	c.t.Helper()
	c.write(releasePath, n, way)
	c.stageWritten(n)
}

var releasePath = filepath.Join("release", "bin", runtime.GOOS, runtime.GOARCH, product)

// stageWritten stages the binary at releasePath as version n.
func (c *testCluster) stageWritten(n int) {
	c.t.Helper()
	file := fmt.Sprintf("./%d.zip", n)
	for _, args := range [][]string{
		{"pack", "--product", product, "--version", versionName(n), "--counter", fmt.Sprint(n + 1),
			"--stored", "--out", file, "release"},
		{"sign", "--key", "release.key", file},
		{"stage", file},
	} {
		c.run(upgradecmd.CodeOK, c.nodes[0], args...)
	}
}

// run gives an upgrade command to a member, expects an exit code, and returns the output.
func (c *testCluster) run(code int, n *node, args ...string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*waitLimit)
	defer cancel()
	s := show.Scene{Dir: c.Dir, Binary: c.Binary, Env: []string{"RAFTKVD_DATA=" + filepath.Join(n.dir, "data")}}
	cmd := s.Prepare(ctx, append([]string{"upgrade"}, args...)...)
	out, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) || cmd.ProcessState.ExitCode() != code {
		c.t.Fatalf("%q at %s: %v, want exit code %d\n%s", args, n.id, err, code, out)
	}
	c.t.Logf("%q at %s:\n%s", args, n.id, out)
	return string(out)
}

func (c *testCluster) await(what string, done func() bool) {
	c.t.Helper()
	servertest.Await(c.t, waitLimit, what, done)
}

func (c *testCluster) status() upgrade.Status {
	c.t.Helper()
	s, err := c.api.Status(c.t.Context())
	c.must(err)
	return s
}

// ending returns how the only run of a kind has ended.
func (c *testCluster) ending(kind string) (end tracking.Ending) {
	c.t.Helper()
	history, err := c.api.History(c.t.Context())
	c.must(err)
	found := slices.DeleteFunc(slices.Clone(history), func(e tracking.Ending) bool { return e.Kind != kind || e.Member != "" })
	if len(found) != 1 {
		c.t.Fatalf("want one %s in the history: %+v", kind, history)
	}
	return found[0]
}

// infos returns what the members report about themselves, once all of them answer.
func (c *testCluster) infos() map[string]nodeInfo {
	c.t.Helper()
	infos := map[string]nodeInfo{}
	for _, n := range c.nodes {
		c.await(n.id+" answers", func() bool {
			i, err := n.info(c.t.Context(), n.fresh)
			infos[n.id] = i
			return err == nil
		})
	}
	return infos
}

func (c *testCluster) leader() (leader *node) {
	c.t.Helper()
	c.await("a member leads", func() bool {
		infos := c.infos()
		for _, n := range c.nodes {
			if infos[n.id].Role == "Leader" {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

func (c *testCluster) followers(leader *node) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == leader })
}

// allRun checks that every member runs a version, and has its binary installed.
func (c *testCluster) allRun(version int) {
	c.t.Helper()
	infos := c.infos()
	for _, n := range c.nodes {
		digest, err := show.FileDigest(n.binary)
		if got, want := infos[n.id].Version, versionName(version); got != want || digest != c.digests[version] {
			c.t.Errorf("%s runs %s and has %s (%v), want %s and %s", n.id, got, digest, err, want, c.digests[version])
		}
	}
}

// restartedOnly checks that exactly these members have restarted since before.
func (c *testCluster) restartedOnly(before map[string]nodeInfo, ids ...string) {
	c.t.Helper()
	for id, i := range c.infos() {
		if restarted := i.Boot != before[id].Boot; restarted != slices.Contains(ids, id) {
			c.t.Errorf("%s has restarted: %v; want restarts of exactly %v", id, restarted, ids)
		}
	}
}
