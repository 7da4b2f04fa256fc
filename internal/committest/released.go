package committest

import "testing"

// The released commits. Every later one works with their servers: it upgrades them, goes
// back to them, reads what they wrote, and is a member of one cluster with them.
const (
	Oldest = "22fa19ccf2d72534f53895c068892f56e2e5bb46"
	Newest = "4e0a1bc4f140101593b055dcc1c222481387ce01"
)

// Each runs test for every released commit, in parallel subtests that are named by the
// short hashes.
func Each(t *testing.T, test func(t *testing.T, commit string)) {
	t.Helper()
	for _, commit := range []string{Oldest, Newest} {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			test(t, commit)
		})
	}
}
