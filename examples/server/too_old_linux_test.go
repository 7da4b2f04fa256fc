package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const installOldestFirst = "install a release built with 0.7.0 first"

// startReleased starts version 1.0.0 of a released commit.
func startReleased(t *testing.T, commit string, args ...string) *earlier {
	e := &earlier{
		deployment: install(t, t.TempDir(), os.Getuid(), os.Getgid()),
		old:        releasedBinary(t, commit, "1.0.0"),
		now:        filepath.Join(built(t, "1.2.0"), "kvd"),
		written:    map[string]string{},
	}
	copyFile(t, e.old, e.binary)
	e.env = unsupervised(e.marked())
	e.args = []string{"--listen", servertest.FreeAddr(t), "--min-healthy", "1s", "--confirm-timeout", "5m"}
	e.args = append(e.args, args...)
	e.serve()
	e.write("at first")
	return e
}

// stageReleased stages the server of a released commit as the given version.
func (e *earlier) stageReleased(commit, version string, counter uint64) {
	e.t.Helper()
	binary := releasedBinary(e.t, commit, version)
	release := packedAs(e.t, build{version: version}, counter, e.key, func(c *archive.PackConfig) { c.Files[0].Path = binary })
	e.upload("system/upgrade/stage", release).ok(e.t, http.StatusCreated)
}

// upgradeToReleased upgrades to the server of a released commit, and returns the status at the end.
func (e *earlier) upgradeToReleased(commit, version string, counter uint64) upgrade.Status {
	e.t.Helper()
	e.stageReleased(commit, version, counter)
	e.run()
	s := e.outcome()
	if s.Status != "finished" {
		e.t.Fatalf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	return s
}

// serves checks that the given version serves all that was written.
func (e *earlier) serves(version string) {
	e.t.Helper()
	if got := e.info().Version; got != version {
		e.t.Errorf("%s serves, want %s", got, version)
	}
	for key, value := range e.written {
		if got := e.get(key); got != value {
			e.t.Errorf("with %s the value of %s is %q", version, key, got)
		}
	}
}

// A server whose library is too old installs this version without asking, and ends on its own version again. The
// message says what to do, and following it works. A release whose library is too old is refused.
func TestTooOldServerIsSentThroughTheOldestLibrary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "exec")
	for _, method := range []string{"exec", "hand-over"} {
		matrix.Run(method, func(t *testing.T) {
			t.Parallel()
			e := startReleased(t, committest.TooOld, "--restart", method)

			companion := digestOf(t, e.beside("kvctl"))
			e.upload("system/upgrade/stage", packed(t, "1.2.0", 3, e.key, nil)).ok(t, http.StatusCreated)
			log := e.logged()
			e.run()
			e.failed(log, "1.2.0 cannot replace 1.0.0, which .*"+installOldestFirst)
			e.serves("1.0.0")
			if digestOf(t, e.binary) != digestOf(t, e.old) || digestOf(t, e.beside("kvctl")) != companion {
				t.Error("the files of 1.0.0 were not restored")
			}
			e.write("after the refusal")

			e.upgradeToReleased(committest.Oldest, "1.1.0", 2)
			e.upgradeTo(build{version: "1.2.0"}, 3) // the refusal does not count against the binary
			e.serves("1.2.0")

			e.stageReleased(committest.TooOld, "1.3.0", 4)
			wantContains(t, oneLine(e.operate(upgradecmd.CodeRefused, "start")), installOldestFirst)
			e.serves("1.2.0")
		})
	}
}

// The data, record, history, journal, archives and data copies of every release open after a manual installation.
func TestDataOfReleasedCommits(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	committest.Since(t, committest.First, func(t *testing.T, commit string) {
		e := startReleased(t, commit)
		before := e.upgradeToReleased(commit, "1.1.0", 2)
		e.write("after its own upgrade")
		copies := e.kept()
		e.end(e.ended)

		if err := os.Remove(e.binary); err != nil {
			t.Fatal(err)
		}
		copyFile(t, e.now, e.binary)
		e.serve()

		e.serves("1.2.0")
		if after := e.status(); after.Run == nil || after.Run.ID != before.Run.ID || after.Status != "finished" {
			t.Errorf("the run is %s, want %s", describeRun(after), describeRun(before))
		}
		wantContains(t, string(e.runCommand(e.now, "history")), "1.1.0")
		if diff := cmp.Diff(copies, e.kept()); diff != "" {
			t.Errorf("the data copies (-before +after):\n%s", diff)
		}

		// The journal still has the counter of the last release.
		e.upload("system/upgrade/stage", packed(t, "1.3.0", 1, e.key, nil)).ok(t, http.StatusForbidden)
		e.upgradeTo(build{version: "1.3.0"}, 4)
		e.serves("1.3.0")
	})
}

// oneLine undoes the wrapping of a command's output.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
