package autoupdate

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// whyStepTooLarge returns why the policy does not allow the step from a running version to r, or nil if it does.
func (x *facts) whyStepTooLarge(r feed.Release) *tracking.Waiting {
	for _, running := range x.versions {
		_, ordered := x.compare(r, running)
		allowed, measured := withinStepLimit(x.shared.policy.Only, running, r.Version)
		if !ordered || !measured {
			return waiting(reasons.VersionUnknown, installManually,
				"the size of the step from %s to %s is unknown", running, r.Version)
		}
		if !allowed {
			return waiting(reasons.BeyondPolicy, installManually,
				"the step from %s to %s is larger than the policy allows", running, r.Version)
		}
	}
	return nil
}

// withinStepLimit reports whether the change between two versions is at most only, which is "patch", "minor" or
// "major". The default is minor, or patch before 1.0. measured is false if the answer depends on a version that cannot
// be parsed.
func withinStepLimit(only, from, to string) (allowed, measured bool) {
	if only == "major" {
		return true, true
	}

	fromNumbers, fromOK := version.Numbers(from)
	toNumbers, toOK := version.Numbers(to)
	measured = fromOK && toOK
	sameMajor := fromNumbers[0] == toNumbers[0]
	sameMinor := fromNumbers[1] == toNumbers[1]

	patchByDefault := only == "" && fromNumbers[0] == 0
	if only == "patch" || patchByDefault {
		return sameMajor && sameMinor, measured
	}
	bothDates := version.IsDate(from) && version.IsDate(to) // a new year is not a major step
	return sameMajor || bothDates, measured
}
