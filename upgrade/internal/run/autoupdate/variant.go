package autoupdate

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// lostVariant returns a warning if r lacks the build variant, such as fips, that a member runs, so that the plain build
// would replace it. Otherwise it returns nil.
func (x *facts) lostVariant(r feed.Release) *tracking.Waiting {
	next, _ := r.For(x.platforms)
	for _, platform := range x.platforms {
		isVariant := strings.Count(platform, "/") >= 2 // as in linux/amd64/fips
		if isVariant && !slices.Contains(next.Platforms, platform) && x.runsBuildFor(platform) {
			return waiting(reasons.NoPlatform, "ask the maintainer for that build; or, to accept the plain one: latest",
				"%s has no build for %s, so the plain build would replace it, possibly for all later releases",
				r.Version, platform)
		}
	}
	return nil
}

// runsBuildFor reports whether a running release has a build for exactly that platform.
func (x *facts) runsBuildFor(platform string) bool {
	listsPlatform := func(a feed.Archive) bool { return slices.Contains(a.Platforms, platform) }
	hasBuild := func(r feed.Release) bool { return slices.ContainsFunc(r.Archives, listsPlatform) }

	for _, running := range x.versions {
		own := x.feed.Find(running)
		if own != nil && hasBuild(*own) {
			return true
		}
		// A release that the feed does not list is assumed to have the build if any release has it.
		if own == nil && slices.ContainsFunc(x.feed.Releases, hasBuild) {
			return true
		}
	}
	return false
}
