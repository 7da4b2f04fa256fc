package autoupdate

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// requiredBefore reports whether earlier is a release that no server may skip on its way to target.
func requiredBefore(earlier, target feed.Release) bool {
	return earlier.Required && earlier.Withdrawn == "" && earlier.Counter < target.Counter
}

// whyRequiredFirst explains which required release has to be installed before r, naming the oldest. It returns nil if
// there is none.
func (x *facts) whyRequiredFirst(r feed.Release) *tracking.Waiting {
	// This runs for every release of the feed, so it compares the versions of only the required ones.
	for _, earlier := range slices.Backward(x.feed.Releases) {
		if !requiredBefore(earlier, r) || earlier.Counter < x.floor || !x.isNewer(earlier) {
			continue
		}
		if outcome := x.whyNotRetried(earlier.Version); outcome != "" {
			return waiting(reasons.RequiredFirst,
				"have the maintainer withdraw "+earlier.Version+", or try it again: "+retryCommand(earlier.Version),
				"%s is blocked by the required release %s, which %s", r.Version, earlier.Version, outcome)
		}
		return waiting(reasons.RequiredFirst, "install that release",
			"%s has to be installed before %s", earlier.Version, r.Version)
	}
	return nil
}

// whyAwaitsCommit explains which running release has to be committed before r is installed. It returns nil if there is
// none.
func (x *facts) whyAwaitsCommit(r feed.Release) *tracking.Waiting {
	if !x.hasPrevious { // there is nothing to commit
		return nil
	}
	for _, running := range x.versions {
		own := x.feed.Find(running)
		if own != nil && own.Commit && requiredBefore(*own, r) {
			return waiting(reasons.AwaitsCommit, "if the release is healthy: commit",
				"%s has to be committed before %s is installed", running, r.Version)
		}
	}
	return nil
}
