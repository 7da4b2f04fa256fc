package autoupdate

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Detours returns the feed's archives for platform that a fleet member may need to get from version old to goal. The
// archive of goal comes first, then those of the required releases in between, newest first. The caller must still
// verify each archive. An error explains why the feed cannot be used.
func (f *Follower) Detours(ctx context.Context, old, goal, platform string) (archives []runstate.Archive, err error) {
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
	target := known.Find(goal)
	if target == nil {
		if problem != nil {
			return nil, errors.New(problem.Message)
		}
		return nil, errors.New("it does not list " + goal)
	}

	add := func(release feed.Release, version string) {
		if a, served := release.For([]string{platform}); served {
			archives = append(archives, runstate.Archive{
				Digest:  string(a.Digest()),
				Size:    a.Size,
				Product: f.c.Product,
				Version: version,
				Counter: release.Counter,
			})
		}
	}
	add(*target, goal)

	// A required release is needed only if it is newer than the member's version.
	member := facts{feed: known, versions: []string{old}}
	for _, release := range known.Releases {
		if requiredBefore(release, *target) && member.isUpgrade(release) {
			add(release, release.Version)
		}
	}
	return archives, nil
}
