package guard

import (
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// CatchUpPrefix begins the ID of the private run in which a member of a fleet installs the fleet's target. Old machine
// images write it too, so it must not change.
const CatchUpPrefix = "late-"

// installedByOlderLibrary reports whether the turn in j is an upgrade from a binary whose library is features.TooOld.
// A rollback is exempt, and so is an old machine image that catches up with its fleet, since it has no other way there.
func installedByOlderLibrary(j *journal.Journal) bool {
	if j.IsRollback() || strings.HasPrefix(j.Run, CatchUpPrefix) {
		return false
	}
	return HasOlderLibrary(j, j.OldVersion)
}

// HasOlderLibrary reports whether version, which has had a turn on this machine, has a library that is features.TooOld.
// Every later library lists itself among the observers when its turn begins, and the older ones erase that list.
func HasOlderLibrary(j *journal.Journal, version string) bool { return j.Observer(version) == nil }

// Excuse records that the binary on trial is not at fault if it is rolled back now, so that it may be installed again.
// If the journal cannot be written, the operator has to skip a check for that.
func (s *Started) Excuse() { _ = s.Journal.Edit(func(j *journal.Journal) { j.Excused = true }) }
