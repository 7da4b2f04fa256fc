package autoupdate

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Detours returns the feed's archives for platform that a fleet member may need to get from one version to another. The
// archive of to comes first, then those of the releases in between that no server may skip, newest first. The caller
// must still verify each archive. An error explains why the feed cannot be used.
func (f *Follower) Detours(ctx context.Context, from, to, platform string) (archives []tracking.Archive, err error) {
	switch sh, err := f.loadShared(ctx); {
	case err != nil:
		return nil, err
	case !f.Follows():
		return nil, errors.New("this server has no feed")
	case sh.policy.Mode == api.AutoOff:
		return nil, errors.New("the update policy is off")
	case f.mayPollAgain():
		f.pollNow(ctx)
	}
	known, _ := f.currentFeed()
	target := known.Find(to)
	x := facts{feed: known, versions: []string{from}}
	if problem := f.Report().Problem; target == nil && problem != nil {
		return nil, errors.New(problem.Message)
	} else if target == nil {
		return nil, errors.New("it does not list " + to)
	}
	add := func(r feed.Release, version string) {
		if a, served := r.For([]string{platform}); served {
			archives = append(archives, tracking.Archive{
				Digest: string(a.Digest()), Size: a.Size, Product: f.c.Product, Version: version, Counter: r.Counter,
			})
		}
	}
	add(*target, to)
	for _, r := range known.Releases {
		if r.Required && r.Withdrawn == "" && r.Counter < target.Counter && x.isUpgrade(r) {
			add(r, r.Version)
		}
	}
	return archives, nil
}
