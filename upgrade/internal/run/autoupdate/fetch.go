package autoupdate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Fetch refreshes the feed, and has one member download and stage the requested release. With o.Wait, it waits for the
// result. It implements api.Feed.
func (f *Follower) Fetch(ctx context.Context, o api.FetchOptions) (api.FeedDownload, error) {
	if err := cmp.Or(f.checkEnabled(), precheck.ValidateSkip(o.Skip)); err != nil {
		return api.FeedDownload{}, err
	}
	s, err := f.refresh(ctx)
	if err != nil {
		return api.FeedDownload{}, err
	}
	r, why := s.resolve(o.Version)
	if why != nil {
		return api.FeedDownload{}, api.RefuseFeed(why)
	}
	j, err := f.requestDownload(ctx, s, *r, job{
		FeedDownload: api.FeedDownload{By: o.By}, Skip: o.Skip, Forget: o.Forget, Note: o.Note,
		FetchByWave: o.FetchByWave,
	})
	for err == nil && o.Wait && j.running() {
		var now sharedState
		if err = wait.For(ctx, min(f.c.Interval, time.Second)); err == nil {
			now, err = f.loadShared(ctx)
		}
		switch {
		case err != nil:
		case now.Download == nil || now.Download.ID != j.ID:
			j.Failed = waiting(reasons.Downloading, "look at the status", "another download has replaced the download of %s", j.Version)
		default:
			j = *now.Download
		}
	}
	if err == nil && j.Failed != nil {
		err = api.RefuseFeed(j.Failed)
	}
	return j.FeedDownload, err
}

// resolve returns the release for an operator who requests version, or the latest release if version is "". A non-nil
// second result is the reason why it cannot be installed.
func (x *facts) resolve(version string) (*feed.Release, *tracking.Waiting) {
	if version == "" || x.whyFeedUnusable() != nil {
		return x.latest()
	}
	switch r := x.feed.Find(version); {
	case r == nil:
		return nil, waiting(reasons.NoSuchRelease, "list its releases: available", "the feed has no release %.130q", version)
	case !x.isUpgrade(*r):
		return nil, waiting(reasons.UpToDate, "to see where a rollback would go: status", "%s is not newer than the running version", r.Version)
	default:
		return r, x.whyNotInstallable(*r)
	}
}

// checkConflict returns a refusal if staging the archive of j would conflict with a run, a rolling restart, or an
// archive that is already staged.
func (s *survey) checkConflict(j job) error {
	switch r, digest := s.run, j.Digest; {
	case r.Restart.InProgress():
		return s.view.Restarting()
	case j.By != autoBy && s.view.Replaceable():
		// An operator may replace a stuck upgrade whose migration has left no member serving.
	case r.Status == tracking.Working && r.Archive.Digest != digest:
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress, Message: "run " + r.ID + " is in progress",
			Remedy: "wait until it has ended"}
	case s.staged() && r.Archive.Digest != digest && (r.By != autoBy || r.Status == tracking.Staging):
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged, Message: r.Archive.Version + " is already staged",
			Remedy: "start it, or unstage it first"}
	}
	return nil
}

// hasArchive reports whether the archive with that digest is staged, or being installed.
func (x *facts) hasArchive(digest string) bool {
	return x.run.Archive.Digest == digest && (x.run.Status == tracking.Staged || x.run.Status == tracking.Working)
}

// requestDownload writes a job to the record that assigns the download of r to a member, and returns that job. j
// supplies the requester, the note and the options. If the archive is already staged, it returns a completed job and
// writes nothing.
func (f *Follower) requestDownload(ctx context.Context, s *survey, r feed.Release, j job) (job, error) {
	a, _ := r.For(s.platforms)
	j.ID, j.Version, j.Digest, j.Size, j.Member = rand.Text(), r.Version, string(a.Digest()), a.Size, s.downloader
	known := s.lastRollback(r.Version)
	j.KnownRollback = &known
	if s.view.Fleet && f.Report().Problem == nil { // the others have not seen the feed that this one has just read
		j.Member = f.c.Self
	}
	if lost := s.lostVariant(r); lost != nil {
		j.Warning = lost.Message
	}
	if s.hasArchive(j.Digest) {
		j.Run = s.run.ID
		j.Received = j.Size
		return j, nil
	}
	if err := cmp.Or(s.checkConflict(j), s.view.CheckExcludable(j.Forget)); err != nil {
		return j, err
	}
	if limit := cmp.Or(f.c.Policy().MaxSize, archive.DefaultMaxSize); a.Size > limit {
		return j, &api.Refusal{Kind: api.TooLarge, Reason: reasons.ArchiveTooLarge, Remedy: "raise Config.MaxArchive",
			Message: fmt.Sprintf("the archive of %s has %d bytes, the limit is %d", r.Version, a.Size, limit)}
	}
	need := a.Size
	if skipsSpace(j.Skip) {
		need = 0
	}
	if err := f.c.Peers.RequireAnswer(ctx, s.view.Without(j.Forget), need); err != nil {
		return j, err
	}
	err := f.updateShared(ctx, func(sh *sharedState) (bool, error) {
		switch last := sh.Download; {
		case j.By == autoBy && sh.rev != s.shared.rev:
			return false, errChanged
		case last.running() && last.Digest == j.Digest && last.By == j.By:
			j = *last
			return false, nil
		case last.running() && last.Digest == j.Digest: // an operator takes over the job, and its partial download
			if m, ok := s.view.MemberOf(last.Member); ok && m.Healthy {
				j.Member = last.Member
			}
		case last != nil && last.Failed != nil && last.Digest == j.Digest:
			j.Tries = last.Tries + 1
		}
		sh.Download = &j
		return true, nil
	})
	if err == nil && j.By != autoBy && s.view.Fleet {
		err = f.updateRunAfterRequest(ctx)
	}
	if err == nil {
		f.wakeAll(ctx, s.view.Members)
	}
	return j, err
}

// errChanged ends a step of the leader whose facts are out of date.
var errChanged = errors.New("the record has changed meanwhile")
