package committest

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const (
	// Oldest is the commit of features.OldestLibrary. This version upgrades its servers, rolls back to them, and shares
	// a cluster with them.
	Oldest = "912b8194219d115e385287ee484175dca5f62eec"

	// TooOld is the release before Oldest. It is refused, but its data open like those of every release.
	TooOld = "43dd3320b74da1d01b37a1efb17a9e0b23a8871b"

	First      = "22fa19ccf2d72534f53895c068892f56e2e5bb46" // the first release
	FirstFleet = "7fdcf13a5e5055421dbbe4a88816ba292cd36047" // the first with feeds and fleets
)

// released returns the commits of all releases, oldest first.
func released() []string {
	return []string{
		First,
		"4e0a1bc4f140101593b055dcc1c222481387ce01",
		FirstFleet,
		"9f6fcb3c099b82bb584734cf36b838c70002406f",
		"f7a15277d582f4fb4419246e5988cfb84889566b",
		TooOld,
		Oldest,
	}
}

// Since runs test for the released commits from first on, in parallel subtests that are named by the short hashes. It
// is for tests of stored data. The proof tier uses all these commits, and the other tiers only first.
func Since(t *testing.T, first string, test func(t *testing.T, commit string)) {
	t.Helper()
	for _, commit := range selected(t, first) {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			test(t, commit)
		})
	}
}

// selected returns the commits from first on that the selected tier tests.
func selected(t testing.TB, first string) []string {
	t.Helper()
	commits := released()[slices.Index(released(), first):]
	if len(commits) == 1 || tiertest.Runs(t, tiertest.Proof) {
		return commits
	}
	return commits[:1]
}
