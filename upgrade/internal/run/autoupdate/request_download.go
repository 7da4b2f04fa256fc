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
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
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
	release, why := s.resolve(o.Version)
	if why != nil {
		return api.FeedDownload{}, situation.RefuseFeed(why)
	}

	download, err := f.requestDownload(ctx, s, *release, job{
		FeedDownload: api.FeedDownload{By: o.By},
		Skip:         o.Skip,
		Forget:       o.Forget,
		Note:         o.Note,
		FetchByWave:  o.FetchByWave,
	})
	if err == nil && o.Wait {
		download, err = f.awaitDownload(ctx, download)
	}
	if err != nil {
		return download.FeedDownload, err
	}
	if download.Failed != nil {
		return download.FeedDownload, situation.RefuseFeed(download.Failed)
	}
	return download.FeedDownload, nil
}

// awaitDownload waits until download has completed, failed or been replaced, and returns its last known state.
func (f *Follower) awaitDownload(ctx context.Context, download job) (job, error) {
	for download.running() {
		if err := wait.For(ctx, min(f.c.Interval, time.Second)); err != nil {
			return download, err
		}
		shared, err := f.loadShared(ctx)
		if err != nil {
			return download, err
		}

		if shared.Download == nil || shared.Download.ID != download.ID {
			download.Failed = waiting(reasons.Downloading, "look at the status",
				"another download has replaced the download of %s", download.Version)
			return download, nil
		}
		download = *shared.Download
	}
	return download, nil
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
	run := &s.run
	if situation.BlocksUpgrades(run.Restart) {
		return s.view.Restarting()
	}
	if j.By != autoBy && s.view.Replaceable() { // autoBy stands for the update policy
		// An operator may replace a stuck upgrade whose migration has left no member serving.
		return nil
	}
	if run.Archive.Digest == j.Digest { // an archive does not conflict with its own run
		return nil
	}

	if run.Status == tracking.Working {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
			Message: "run " + run.ID + " is in progress", Remedy: "wait until it has ended"}
	}

	// A staged release is in the way, unless the policy has staged it and has finished doing so.
	stagedByPolicy := run.By == autoBy && run.Status != tracking.Staging
	if s.staged() && !stagedByPolicy {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged,
			Message: run.Archive.Version + " is already staged", Remedy: "start it, or unstage it first"}
	}
	return nil
}

// hasArchive reports whether the archive with that digest is staged, or being installed.
func (x *facts) hasArchive(digest string) bool {
	return x.run.Archive.Digest == digest && (x.run.Status == tracking.Staged || x.run.Status == tracking.Working)
}

// requestDownload writes a job to the record that assigns the download of release to a member, and returns that job.
// request supplies the requester, the note and the options. If the archive is already staged, it returns a completed
// job and writes nothing.
func (f *Follower) requestDownload(ctx context.Context, s *survey, release feed.Release, request job) (job, error) {
	download := f.newJob(s, release, request)
	if s.hasArchive(download.Digest) {
		download.Run = s.run.ID
		download.Received = download.Size
		return download, nil
	}

	if err := f.checkJob(ctx, s, download); err != nil {
		return download, err
	}
	if err := f.storeJob(ctx, s, &download); err != nil {
		return download, err
	}

	// In a fleet, an operator's request also writes the run, so that members can detect if the database loses the job.
	if download.By != autoBy && s.view.Fleet {
		if err := f.updateRunAfterRequest(ctx); err != nil {
			return download, err
		}
	}

	f.wakeAll(ctx, s.view.Members)
	return download, nil
}

// newJob completes request with the archive of release, and with the member that is to download it.
func (f *Follower) newJob(s *survey, release feed.Release, request job) job {
	entry, _ := release.For(s.platforms)
	knownRollback := s.lastRollback(release.Version)

	download := request
	download.ID = rand.Text()
	download.Version = release.Version
	download.Digest = string(entry.Digest())
	download.Size = entry.Size
	download.KnownRollback = &knownRollback

	download.Member = s.downloader
	if s.view.Fleet && f.Report().Problem == nil { // the others have not seen the feed that this one has just read
		download.Member = f.c.Self
	}
	if lost := s.lostVariant(release); lost != nil {
		download.Warning = lost.Message
	}
	return download
}

// checkJob returns a refusal if the archive of download could not be staged.
func (f *Follower) checkJob(ctx context.Context, s *survey, download job) error {
	if err := s.checkConflict(download); err != nil {
		return err
	}
	f.c.Peers.Libraries(ctx, &s.view, download.Forget)
	if err := s.view.CheckExcludable(download.Forget); err != nil {
		return err
	}

	limit := cmp.Or(f.c.Policy().MaxSize, archive.DefaultMaxSize)
	if download.Size > limit {
		return &api.Refusal{Kind: api.TooLarge, Reason: reasons.ArchiveTooLarge, Remedy: "raise Config.MaxArchive",
			Message: fmt.Sprintf("the archive of %s has %d bytes, the limit is %d",
				download.Version, download.Size, limit)}
	}

	spaceNeeded := download.Size
	if skipsSpace(download.Skip) {
		spaceNeeded = 0
	}
	return f.c.Peers.RequireAnswer(ctx, s.view.Without(download.Forget), spaceNeeded)
}

// storeJob writes download to the record. It may first change *download, if the record has an earlier job for the same
// archive. s is the snapshot from which the download was chosen.
func (f *Follower) storeJob(ctx context.Context, s *survey, download *job) error {
	return f.updateShared(ctx, func(shared *sharedState) (bool, error) {
		if download.By == autoBy && shared.rev != s.shared.rev { // the policy chose this download from outdated state
			return false, errChanged
		}

		last := shared.Download
		alreadyRunning := last.running() && last.Digest == download.Digest
		switch {
		case alreadyRunning && last.By == download.By:
			// The request is a repetition, so use the running job, and write nothing.
			*download = *last
			return false, nil
		case alreadyRunning:
			// An operator takes over another requester's job. A healthy member keeps it, and so its partial download.
			if member, ok := s.view.MemberOf(last.Member); ok && member.Healthy {
				download.Member = last.Member
			}
		case last.failedFor(download.Digest):
			// The last download of this archive has failed, so the new job counts that attempt.
			download.Tries = last.Tries + 1
		}
		shared.Download = download
		return true, nil
	})
}

// errChanged ends a step of the leader whose facts are out of date.
var errChanged = errors.New("the record has changed meanwhile")
