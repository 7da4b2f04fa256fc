package autoupdate

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Detours returns the feed's archives for platform that a fleet member may need to get from the version from to the
// version to. The target's archive comes first, then those of the required releases in between, newest first. The
// caller must still verify each archive. An error explains why the feed cannot be used.
func (f *Follower) Detours(ctx context.Context, from, to, platform string) (archives []tracking.Archive, err error) {
	shared, err := f.loadShared(ctx)
	if err != nil {
		return nil, err
	}
	if !f.Follows() {
		return nil, errors.New("this server has no feed")
	}
	if shared.policy.Mode == api.AutoOff {
		return nil, errors.New("the update policy is off")
	}

	if f.mayPollAgain() {
		f.pollNow(ctx)
	}
	known, _ := f.currentFeed()
	problem := f.Report().Problem
	target := known.Find(to)
	if target == nil {
		if problem != nil {
			return nil, errors.New(problem.Message)
		}
		return nil, errors.New("it does not list " + to)
	}

	add := func(release feed.Release, version string) {
		if a, served := release.For([]string{platform}); served {
			archives = append(archives, tracking.Archive{
				Digest:  string(a.Digest()),
				Size:    a.Size,
				Product: f.c.Product,
				Version: version,
				Counter: release.Counter,
			})
		}
	}
	add(*target, to)
	member := facts{feed: known, versions: []string{from}} // isUpgrade then compares a release with from
	for _, release := range known.Releases {
		if requiredBefore(release, *target) && member.isUpgrade(release) {
			add(release, release.Version)
		}
	}
	return archives, nil
}
