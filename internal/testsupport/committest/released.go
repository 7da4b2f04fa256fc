package committest

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The released commits. Every later commit works with their servers: it upgrades them, rolls back
// to them, reads what they wrote, and shares a cluster with them.
const (
	First  = "22fa19ccf2d72534f53895c068892f56e2e5bb46"
	Second = "4e0a1bc4f140101593b055dcc1c222481387ce01" // adds data copies
	Third  = "7fdcf13a5e5055421dbbe4a88816ba292cd36047" // adds feeds, bake time, fleets and waves
	Fourth = "9f6fcb3c099b82bb584734cf36b838c70002406f" // adds canary analysis, rollback by archive, fetch by wave
	Fifth  = "f7a15277d582f4fb4419246e5988cfb84889566b" // adds the trials of a cluster, learned routes, rolling restarts
	Sixth  = "43dd3320b74da1d01b37a1efb17a9e0b23a8871b" // adds the observation, alarms, response habits, barrier files
)

// Oldest is the commit of features.OldestLibrary.
const Oldest = "912b8194219d115e385287ee484175dca5f62eec"

func released() []string { return []string{First, Second, Third, Fourth, Fifth, Sixth} }

// Number returns the library version of a released commit.
func Number(commit string) string {
	return map[string]string{
		First: "0.1.0", Second: "0.2.0", Third: "0.3.0", Fourth: "0.4.0", Fifth: "0.5.0", Sixth: "0.6.0",
	}[commit]
}

// Before reports whether commit was released before other.
func Before(commit, other string) bool {
	return slices.Index(released(), commit) < slices.Index(released(), other)
}

// Each runs test for the released commits, in parallel subtests that are named by the short hashes.
// The proof tier uses all commits, and the other tiers only the oldest and the newest.
func Each(t *testing.T, test func(t *testing.T, commit string)) {
	t.Helper()
	Since(t, First, test)
}

// Since is like [Each], but omits the commits before first. Use it for a feature that first introduced.
// Before a merge, only the newest commit is tested, unless first is the oldest.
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
	newest := commits[len(commits)-1]
	if first == First {
		return []string{First, newest}
	}
	return []string{newest}
}
