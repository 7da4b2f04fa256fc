package main

import (
	"bytes"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// TestFaults makes system calls of the real server fail. During staging, the upload is refused. A run either fails with
// a reason while the old version keeps serving, or finishes anyway. Nothing is left behind, and an upgrade succeeds
// once the fault is gone.
func TestFaults(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "strace")
	release := packed(t, "1.1.0", 2, builds.Key(t), nil)
	sum := archive.DigestOf(release).Hex()
	const renames = "?rename,renameat,?renameat2"
	type fault struct {
		name   string
		stage  bool   // inject the fault during staging
		inject string // value of strace's inject option
		path   string // affected path, relative to the test's directory
		end    string // "finished", or part of the expected final state
	}
	matrix := tiertest.NewMatrix(t, "flush of the archive", "no space for the binary", "rename of the binary")
	for _, c := range []fault{
		{"flush of the archive", true, "fsync:error=EIO:when=1", "", ""},
		{"rename of the archive", true, renames + ":error=EPERM", "data/archives/sha256/" + sum[:2] + "/" + sum, ""},
		{"the disk is read-only", true, renames + ":error=EROFS", "data/archives/sha256/" + sum[:2] + "/" + sum, ""},
		{"flush of the names", true, "fsync:error=EIO", "data/archives/sha256", ""},

		{"no space for the binary", false, "write:error=ENOSPC", "installed/.kvd.upgrade", "no space left"},
		{"no space for the companion", false, "write:error=EDQUOT", "installed/.kvctl.upgrade", "quota"},
		{"bad block", false, "write:error=EIO:when=2+", "installed/.kvd.upgrade", "input/output error"},
		{"flush of the new binary", false, "fsync:error=EIO", "installed/.kvd.upgrade", "input/output error"},
		{"mode", false, "fchmod:error=EPERM", "installed/.kvd.upgrade", "not permitted"},
		{"hard link", false, "?link,linkat:error=EPERM", "installed/kvd", "finished"},
		{"hard link, worse", false, "?link,linkat:error=EIO", "installed/kvd", "input/output error"},
		{"journal", false, renames + ":error=EIO", "installed/.kvd.upgrade.json", "input/output error"},
		{"rename of the companion", false, renames + ":error=EPERM", "installed/kvctl", "not permitted"},
		{"rename of the binary", false, renames + ":error=EPERM", "installed/kvd", "not permitted"},
		{"flush of the directory", false, "fsync:error=EIO", "installed", "input/output error"},
	} {
		matrix.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), 0, 0)
			h.serve()
			if !c.stage {
				h.upload("system/upgrade/stage", release).ok(t, http.StatusCreated)
			}
			var paths []string
			if c.path != "" {
				paths = []string{filepath.Join(h.dir, c.path)}
			}
			x := h.tamper(c.inject, paths...)
			if c.stage {
				g, err := h.try(t.Context(), http.MethodPost, "system/upgrade/stage", bytes.NewReader(release))
				if err != nil {
					t.Fatal(err)
				}
				x.stop()
				if g.status < 500 {
					t.Errorf("status %d: %s", g.status, g.body)
				}
				g.refused(t, g.status, "")
				if s := h.status(); s.Status != "none" {
					t.Errorf("the record says %s", s.Status)
				}
			} else {
				g, err := h.try(t.Context(), http.MethodPost, "system/upgrade/run", nil)
				if err != nil {
					t.Fatal(err)
				}
				if g.status == http.StatusAccepted {
					s := h.outcome()
					if s.Status == "finished" != (c.end == "finished") || s.Status == "failed" && !strings.Contains(describeRun(s), c.end) {
						t.Errorf("the run ended as %s: %s", s.Status, describeRun(s))
					}
				} else {
					g.refused(t, g.status, "")
				}
				x.stop()
			}
			if !strings.Contains(x.calls(), "INJECTED") {
				t.Errorf("no call failed:\n%s", x.calls())
			}
			want := "1.0.0"
			if c.end == "finished" {
				want = "1.1.0"
			}
			if got := h.info(); got.Version != want || got.PID != h.pid {
				t.Errorf("%+v serves, want %s and pid %d", got, want, h.pid)
			}

			// The companion is restored by the clean-up, which follows the end of the run.
			companion := digestOf(t, filepath.Join(built(t, want), "kvctl"))
			servertest.Poll(patience, func() bool { return digestOf(t, h.beside("kvctl")) == companion })
			h.holds(want)
			h.tidy()
			if c.end != "finished" {
				h.upload("system/upgrade/stage", release).ok(t, http.StatusCreated)
				h.run()
				h.finished()
				h.tidy()
			}
			if names := namesIn(t, filepath.Dir(h.binary)); !slices.Contains(names, ".kvd.previous") {
				t.Errorf("no way back: %v", names)
			}
		})
	}
}
