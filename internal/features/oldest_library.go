package features

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/version"
)

// OldestLibrary is the oldest library version that this one cooperates with. It is also the first that reports its
// number.
const OldestLibrary = "0.7.0"

// TooOld reports whether library, the number that a member or a binary has reported, is older than [OldestLibrary]. ""
// stands for one that reports no number, and is too old.
func TooOld(library string) bool {
	order, ok := version.Compare(library, OldestLibrary)
	return !ok || order < 0
}

// InstallOldestFirst explains why something that is [TooOld] is refused. subject names it, as in "m3 runs 2.3.0,
// which".
func InstallOldestFirst(subject string) string {
	return fmt.Sprintf("%s was built with a leaderlast older than %[2]s; install a release built with %[2]s first",
		subject, OldestLibrary)
}
