package autoupdate

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// lostVariant returns a warning if r lacks the build variant, such as fips, that a member runs, so that the plain build
// would replace it. Otherwise it returns nil. If the feed does not list the running release, the member is assumed to
// run a variant build if any release has one.
func (x *facts) lostVariant(r feed.Release) *tracking.Waiting {
	next, _ := r.For(x.platforms)
	for _, platform := range x.platforms {
		if strings.Count(platform, "/") < 2 || slices.Contains(next.Platforms, platform) {
			continue
		}
		lists := func(a feed.Archive) bool { return slices.Contains(a.Platforms, platform) }
		has := func(r feed.Release) bool { return slices.ContainsFunc(r.Archives, lists) }
		for _, running := range x.versions {
			if own := x.feed.Find(running); own != nil && has(*own) || own == nil && slices.ContainsFunc(x.feed.Releases, has) {
				return waiting(reasons.NoPlatform, "ask the maintainer for that build; or, to accept the plain one: latest",
					"%s has no build for %s, so the plain build would replace it, possibly for all later releases",
					r.Version, platform)
			}
		}
	}
	return nil
}
