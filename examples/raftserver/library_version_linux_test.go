package main

import (
	"encoding/json"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// One member is current, and two run a released binary. Status and plan name their library version before an upgrade,
// and again after its rollback.
func TestLibraryVersionsOfReleasedMembers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	committest.Each(t, func(t *testing.T, commit string) {
		ctx := t.Context()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		d := newTestDemo(t)
		now := filepath.Join(d.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
		must(copyFile(committest.Build(t, sharedDir, commit, "examples/raftserver", "main.version="+demoOld), d.Binary))
		must(d.Build(ctx, now, module, "main.version="+demoNew))
		must(d.sign(ctx))
		must(d.start(ctx))
		must(d.awaitHealthy(ctx))

		older := d.nodes[0]
		current := d.nodes[2]
		current.stop()
		must(d.Build(ctx, current.binary, module, "main.version="+demoOld))
		must(current.start())
		must(current.awaitServing(ctx))
		must(d.awaitHealthy(ctx))

		// With more endpoints, another member would answer whenever n is slow.
		ask := func(n *node, args ...string) string {
			t.Helper()
			out, err := d.runCommand(t, now, n, append(args, "--endpoint", n.url)...)
			if err != nil {
				t.Fatalf("%q: %v\n%s", args, err, out)
			}
			return string(out)
		}
		wantLibrary := func(want string) {
			t.Helper()

			// The command fails while that member catches up, and still prints the status.
			out, _ := d.runCommand(t, now, current, "status", "-o", "json", "--endpoint", current.url)
			var status upgrade.Status
			must(json.Unmarshal(out, &status))
			for _, m := range status.Members {
				if m.ID != current.id && m.LibraryVersion != want {
					t.Errorf("%s has the library version %q, want %q", m.ID, m.LibraryVersion, want)
				}
			}
		}
		wantPlan := func(n *node, heading string) {
			t.Helper()
			text := ask(n, "plan", d.archive)
			plan := strings.Join(strings.Fields(text), " ")
			if !strings.Contains(plan, "Library "+heading) || strings.Count(plan, "refuses drain") != 1 {
				t.Errorf("the plan of %s lacks %q, or does not name drains once:\n%s", n.id, heading, text)
			}
		}

		released := committest.Number(commit)
		if commit == committest.First {
			released = features.BeforeFeatures
		}
		wantLibrary(released)
		wantPlan(current, released+" in "+d.nodes[0].id+" and "+d.nodes[1].id+":")
		wantPlan(older, "0.6.0 or older in the server that made this plan")

		order := func(args ...string) {
			t.Helper()
			if out, err := d.runCommand(t, now, current, args...); err != nil {
				t.Fatalf("%q: %v\n%s", args, err, out)
			}
		}
		order("stage", d.archive)
		order("start", "--watch")
		wantLibrary(features.LibraryVersion)

		order("rollback", "--yes", "--watch")
		wantLibrary(released)
	})
}
