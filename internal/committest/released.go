package committest

import (
	"slices"
	"testing"
)

// The released commits. Every later commit works with their servers: it upgrades them, rolls back
// to them, reads what they wrote, and shares a cluster with them.
const (
	First  = "22fa19ccf2d72534f53895c068892f56e2e5bb46"
	Second = "4e0a1bc4f140101593b055dcc1c222481387ce01" // adds data copies
	Third  = "7fdcf13a5e5055421dbbe4a88816ba292cd36047" // adds feeds, bake time, fleets and waves
)

func released() []string { return []string{First, Second, Third} }

// Before reports whether commit was released before other.
func Before(commit, other string) bool {
	return slices.Index(released(), commit) < slices.Index(released(), other)
}

// Each runs test for every released commit, in parallel subtests that are named by the
// short hashes.
func Each(t *testing.T, test func(t *testing.T, commit string)) {
	t.Helper()
	Since(t, First, test)
}

// Since is Each for a feature that was released with the commit first.
func Since(t *testing.T, first string, test func(t *testing.T, commit string)) {
	t.Helper()
	for _, commit := range released()[slices.Index(released(), first):] {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			test(t, commit)
		})
	}
}
