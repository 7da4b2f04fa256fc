package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"runtime"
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

// A cluster with the oldest library version runs mixed, upgrades to the current one with its own commands, rolls back
// and upgrades again. Clients read and write throughout, and no write is lost.
func TestEarlier(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := newTestDemo(t)
	dir := d.Dir
	old := releasedBinary(t, committest.Oldest, demoOld)
	now := filepath.Join(dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
	must(show.CopyFile(old, d.Binary))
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

	// Halfway through, an upgraded member receives a rollback request while an older one coordinates.
	order(now, d.nodes[0], "stage", d.Archive())
	order(now, d.nodes[0], "start")
	order(now, d.upgraded(ctx, t), "rollback", "--now", "--yes", "--watch")
	for _, n := range d.nodes {
		if i, err := n.info(ctx, n.fresh); err != nil || i.Version != demoOld {
			t.Errorf("%s runs %s after a rollback in the middle of the upgrade: %v", n.id, i.Version, err)
		}
	}
	order(old, d.nodes[1], "unstage", "--yes")

	order(old, d.nodes[0], "stage", d.Archive())
	switchVersion(old, "upgrade", demoOld, demoNew, "start", "--watch")
	switchVersion(old, "rollback", demoNew, demoOld, "rollback", "--yes", "--watch")
	order(old, d.nodes[0], "stage", d.Archive())
	switchVersion(now, "upgrade", demoOld, demoNew, "start", "--watch")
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

// releasedBinary returns the path of a raftkvd that is built from a released commit. values are further linker flags.
func releasedBinary(t testing.TB, commit, version string, values ...string) string {
	t.Helper()
	return committest.Build(t, builds.Dir(t), commit, "examples/raftserver", append(values, "main.version="+version)...)
}
