//go:build linux

package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// earlier returns a binary built with the first library version that has package datacopy.
func earlier(t *testing.T) string {
	return committest.BuildWith(t, made, committest.Second, "main.go")
}

// After a rollback, an older library version removes the data copy that it knows of. Another copy remains.
func TestLocalRollbackToOlderLibrary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	matrix := tiertest.NewMatrix(t, "behind a link, with a check")
	for name, c := range map[string]struct{ data, hooks, serves string }{
		"without a check":                 {"notes.db", "", "1.0.0 cannot read them"},
		"behind a link, with a check":     {"link.db", "check", "1.0.0 1"},
		"its binary among them, with one": {"../app", "check", "1.0.0 cannot read them"},
	} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newOperator(t, c.data, c.hooks)
			s.Must(os.Symlink("../disk.db", s.Path("link.db")))
			s.install(earlier(t))
			s.add()
			s.describe("1.1.0", 2, "crashes")
			archive := s.archive(s.Tool, 1)
			s.ends(0, []string{"plan", archive}, "1.0.0 has an earlier version of the library")
			s.ends(upgradecmd.CodeFailed, []string{"--yes", archive})
			if s.serves(c.serves); c.serves != "1.0.0 1" {
				s.ends(0, []string{"put-back", "--restore-data", "--yes", "--program", s.binary()}, "were restored from the copy")
				s.serves("1.0.0 1")
			}
		})
	}
}

// The outgoing binary restores the data, so that this also works for older library versions. If the rollback fails, the
// newer binary gets its own data back, and the copy still exists.
func TestRestoreForOlderLibrary(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	s := newOperator(t, "notes.db", "format")
	s.install(earlier(t))
	s.add()
	s.describe("1.1.0", 2, "")
	s.ok("--yes", s.archive(s.Tool, 1))
	s.add()
	s.ends(upgradecmd.CodeRefused, []string{"rollback", "--yes"}, "does not check the data", "rollback --restore-data")
	restore := []string{"rollback", "--restore-data", "--yes", "--watch"}
	s.describe("1.0.0", 1, "crashes")
	s.ends(upgradecmd.CodeFailed, restore, "last written")
	s.serves("1.1.0 1 2")
	s.describe("1.0.0", 1, "")
	s.ok(restore...)
	s.serves("1.0.0 1")
	if aside, _ := filepath.Glob(s.Path("notes.db.aside.*Z")); !slices.ContainsFunc(aside, func(path string) bool {
		return slices.Contains(s.notesIn(path), "2")
	}) {
		t.Errorf("note 2 is in none of %v", aside)
	}
}

// A version without Data neither checks nor restores anything, so the release that adds it must do both as it leaves.
func TestRollbackToAVersionWithoutData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	committest.Since(t, committest.Third, func(t *testing.T, commit string) {
		s := newOperator(t, "notes.db", "format")
		s.write(s.binary(), committest.BuildWith(t, made, commit, "main.go"), 0)
		s.describe("1.0.0", 1, "names-no-data")
		s.start()
		s.add()
		s.describe("1.1.0", 2, "")
		s.ok("--yes", s.archive(s.Tool, 1))
		s.add()

		s.ends(upgradecmd.CodeRefused, []string{"rollback", "--yes"}, "have format 2")
		s.serves("1.1.0 1 2")

		s.ok("rollback", "--restore-data", "--yes")
		s.serves("1.0.0 1")
	})
}

// On trial, an older library version removes the copies of all other versions, and does not start if it cannot make its
// own.
func TestUpgradeToOlderLibrary(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	s := newOperator(t, "notes.db", "format")
	s.install(s.Tool)
	s.add()
	s.describe("1.1.0", 2, "")
	s.ok("--yes", s.archive(s.Tool, 1))
	s.describe("1.2.0", 2, "crashes")
	s.ends(upgradecmd.CodeFailed, []string{"--yes", s.archive(earlier(t), 2)})
	s.ok("rollback", "--restore-data", "--yes", "--watch")
	s.serves("1.0.0 1")

	s = newOperator(t, ".", "")
	s.install(s.Tool)
	s.ends(upgradecmd.CodeRefused, []string{"--yes", s.archive(earlier(t), 2)}, "data-copy", "earlier version of the library")
}

// This version and a released binary that checks its data restore each other's copies.
func TestCopiesAreSharedWithReleased(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	committest.Since(t, committest.Third, func(t *testing.T, commit string) {
		released := committest.BuildWith(t, made, commit, "main.go")
		for _, releasedFirst := range []bool{true, false} {
			s := newOperator(t, "notes.db", "format")
			from, to := s.Tool, released
			if releasedFirst {
				from, to = to, from
			}
			s.install(from)
			s.add()
			s.describe("1.1.0", 2, "crashes")
			s.ends(upgradecmd.CodeFailed, []string{"--yes", s.archive(to, 1)})
			s.serves("1.0.0 1")

			s.describe("1.2.0", 2, "")
			s.ok("--yes", s.archive(to, 2))
			s.add()
			s.ok("rollback", "--restore-data", "--yes", "--watch")
			s.serves("1.0.0 1")
		}
	})
}
