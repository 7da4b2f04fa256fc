//go:build linux

package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A version without Data neither checks nor restores anything, so the release that adds it must do both as it leaves.
func TestRollbackToAVersionWithoutData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := newOperator(t, "notes.db", "format")
	s.write(s.binary(), committest.BuildWith(t, made, committest.Oldest, "main.go"), 0)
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
}

// This version and the oldest library version restore each other's copies.
func TestCopiesAreSharedWithReleased(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	released := committest.BuildWith(t, made, committest.Oldest, "main.go")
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
}
