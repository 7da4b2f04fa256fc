//go:build linux

package notes

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A version without Data neither checks nor restores anything, so the release that adds it must do both as it leaves.
func TestRollbackToAVersionWithoutData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := newOperator(t, "notes.db", "format")
	s.CopyFile("app", s.WithOldestLibrary("1.0.0"))
	s.describe("1.0.0", 1, "names-no-data")
	s.start()
	s.add()
	s.describe("1.1.0", 2, "")
	s.ok("--yes", s.archive(1))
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
	for _, releasedFirst := range []bool{true, false} {
		s := newOperator(t, "notes.db", "format")
		from, to := s.current, s.WithOldestLibrary
		if releasedFirst {
			from, to = to, from
		}
		s.install(from("1.0.0"))
		s.add()
		s.describe("1.1.0", 2, "crashes")
		s.ends(upgradecmd.CodeFailed, []string{"--yes", builds.ArchiveOf(t, to("1.1.0"), "1.1.0")})
		s.serves("1.0.0 1")

		s.describe("1.2.0", 2, "")
		s.ok("--yes", builds.ArchiveOf(t, to("1.2.0"), "1.2.0"))
		s.add()
		s.ok("rollback", "--restore-data", "--yes", "--watch")
		s.serves("1.0.0 1")
	}
}
