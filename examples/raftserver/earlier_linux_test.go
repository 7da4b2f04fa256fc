package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
)

// statusSummary summarizes a status: the run, and the current and previous version of each member.
type statusSummary struct {
	Status, Kind, From, To string
	Members                string
}

// A cluster with an older library version upgrades to the current one, rolls back and upgrades again, using the
// commands of both. Clients read and write throughout, and no write is lost.
func TestEarlier(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	committest.Each(t, testEarlier)
}

func testEarlier(t *testing.T, commit string) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := newTestDemo(t)
	dir := d.Dir
	old := committest.Build(t, sharedDir, commit, "examples/raftserver", "main.version="+demoOld)
	now := filepath.Join(dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
	must(copyFile(old, d.Binary))
	must(d.Build(ctx, now, module, "main.version="+demoNew))
	must(d.sign(ctx))
	must(d.start(ctx))
	must(d.awaitHealthy(ctx))
	pause := pace
	if !tiertest.Runs(t, tiertest.Proof) {
		pause = 200 * time.Millisecond // several clusters share the processors
	}
	d.load = startLoad(ctx, "load", pause, d.nodes, d.client)
	defer d.load.abort()

	order := func(binary string, n *node, args ...string) []byte {
		t.Helper()
		out, err := d.runCommand(t, binary, n, args...)
		if err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
		return out
	}
	// switchVersion switches the cluster to another version, and checks every member.
	switchVersion := func(by, kind, from, to string, args ...string) {
		t.Helper()
		order(by, d.nodes[0], args...)
		want := statusSummary{Status: "finished", Kind: kind, From: from, To: to}
		installed, err := show.FileDigest(map[string]string{demoOld: old, demoNew: now}[to])
		must(err)
		for _, n := range d.nodes {
			want.Members += fmt.Sprintf("%s runs %s and keeps %s; ", n.id, to, from)
			i, err := n.info(ctx, n.fresh)
			must(err)
			digest, err := show.FileDigest(n.binary)
			must(err)
			if i.Version != to || digest != installed {
				t.Errorf("%s serves %s, or another program than that of %s lies at its path", n.id, i.Version, to)
			}
		}
		for _, n := range d.nodes {
			for _, binary := range []string{old, now} {
				if diff := cmp.Diff(want, summarize(t, order(binary, n, "status", "-o", "json"))); diff != "" {
					t.Errorf("%s of %s says (-want +got):\n%s", binary, n.id, diff)
				}
			}
		}
	}

	// Halfway through, an upgraded member receives a rollback request while an older one coordinates. The oldest
	// library version does not support that request.
	order(now, d.nodes[0], "stage", d.archive)
	order(now, d.nodes[0], "start")
	order(now, d.upgraded(ctx, t), "rollback", "--now", "--yes", "--watch")
	for _, n := range d.nodes {
		if i, err := n.info(ctx, n.fresh); err != nil || i.Version != demoOld {
			t.Errorf("%s runs %s after a rollback in the middle of the upgrade: %v", n.id, i.Version, err)
		}
	}
	order(old, d.nodes[1], "unstage", "--yes")

	order(now, d.nodes[0], "stage", d.archive)
	switchVersion(now, "upgrade", demoOld, demoNew, "start", "--watch")
	switchVersion(old, "rollback", demoNew, demoOld, "rollback", "--yes", "--watch")
	order(old, d.nodes[1], "unstage", "--yes") // otherwise the next rollback would refer to the same run
	forward := []string{"rollback", "--yes", "--watch"}
	if !committest.Before(commit, committest.Third) {
		forward = append(forward, "--to", demoNew) // a version that was rolled back must be named
	}
	switchVersion(now, "rollback", demoOld, demoNew, forward...)
	order(old, d.nodes[2], "commit", "--yes")

	d.lostNothing(t)
}

// upgraded waits for the first member that runs the new version.
func (d *demo) upgraded(ctx context.Context, t *testing.T) *node {
	t.Helper()
	for {
		for _, n := range d.nodes {
			if i, err := n.info(ctx, n.fresh); err == nil && i.Version == demoNew {
				return n
			}
		}
		if err := wait.For(ctx, 20*time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
}

func summarize(t *testing.T, status []byte) statusSummary {
	t.Helper()
	var s upgrade.Status
	if err := json.Unmarshal(status, &s); err != nil || s.Run == nil {
		t.Fatalf("the status is %v: %s", err, status)
	}
	got := statusSummary{Status: s.Status, Kind: s.Run.Kind, From: s.Run.From, To: s.Run.To}
	for _, m := range s.Members {
		keeps := "nothing"
		if m.Previous != nil {
			keeps = *m.Previous
		}
		got.Members += fmt.Sprintf("%s runs %s and keeps %s; ", m.ID, m.Version, keeps)
	}
	return got
}

// One member has this library and starts the upgrade, which an older library version coordinates. Another crashes in
// the bake time and rolls back to that version, which may be too old to report why. The others follow.
func TestEarlierBake(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	committest.Each(t, func(t *testing.T, commit string) {
		ctx, d := t.Context(), newTestDemo(t)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		runs := func(n *node, version string) {
			t.Helper()
			limit, cancel := context.WithTimeout(ctx, waitLimit)
			defer cancel()
			for i, err := n.info(limit, n.fresh); err != nil || i.Version != version; i, err = n.info(limit, n.fresh) {
				must(wait.For(limit, 50*time.Millisecond))
			}
		}
		now := filepath.Join(d.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
		must(copyFile(committest.Build(t, sharedDir, commit, "examples/raftserver", "main.version="+demoOld), d.Binary))
		must(d.Build(ctx, now, module, "main.version="+demoNew))
		must(d.sign(ctx))
		must(d.start(ctx))
		must(d.awaitHealthy(ctx))
		crashing, first := d.nodes[0], d.nodes[2]
		first.stop()
		must(d.Build(ctx, first.binary, module, "main.version="+demoOld))
		must(first.start())
		must(first.awaitServing(ctx))
		must(d.awaitHealthy(ctx))
		for _, line := range []string{"stage " + d.archive, "plan --bake-time 1h", "start --bake-time 1h --watch"} {
			// With more endpoints, an older member would answer whenever this one is slow.
			out, err := d.runCommand(t, now, first, append(strings.Fields(line), "--endpoint", first.url)...)
			_, bake, _ := strings.Cut(string(out), "\nAfter ")
			warns := strings.Contains(bake, "earlier version of the library")
			if err != nil || strings.HasPrefix(line, "plan") && warns != committest.Before(commit, committest.Third) {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
		}
		for range 3 {
			runs(crashing, demoNew)
			p := crashing.running()
			crashing.kill()
			<-p.Ended
		}
		for _, n := range d.nodes {
			runs(n, demoOld)
		}
	})
}
