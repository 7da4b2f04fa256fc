package autoupdate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// These limits apply to an archive that the fleet's database has too. The feed's host gets stepTime for each stepSize
// bytes, or for each quarter of a small archive. The first step includes polling the feed. After a failure, such
// archives come from the database for hostPause.
const (
	stepTime  = 4 * time.Second
	stepSize  = 8 << 20
	hostPause = 5 * time.Minute
)

var (
	errNotInFeed = fmt.Errorf("the feed does not have it: %w", fs.ErrNotExist)
	errSlowHost  = errors.New("the host of the feed does not respond, or is too slow")
)

// Archive downloads the archive d from the feed's host, for a fleet member. The error wraps fs.ErrNotExist if the feed
// does not list the archive, or should not be used now. Closing the result deletes the downloaded file.
func (f *Follower) Archive(ctx context.Context, d archive.Digest) (io.ReadCloser, error) {
	if f.source == nil {
		return nil, errNotInFeed
	}
	shared, err := f.loadShared(ctx)
	if err != nil {
		return nil, err
	}
	run, err := f.c.Record.Run(ctx)
	if err != nil {
		return nil, err
	}
	if shared.policy.Mode == api.AutoOff {
		return nil, fmt.Errorf("the update policy is off, so the feed is not read: %w", fs.ErrNotExist)
	}

	// The fleet's database holds the archives that members may still need.
	inDatabase := slices.Contains(decide.NeededArchives(&run), string(d))
	if !inDatabase {
		// The feed's host is the only source, so use it even if it is slow.
		return f.download(ctx, d, func(int64, int64) {})
	}

	// A run that installs an upload or a rollback did not get d from the feed's host, so its members use the database.
	if runBypassesFeed(&run, shared.Download, d) {
		return nil, errNotInFeed
	}

	// Both sources may have d. The host gets a short try, because the caller can fall back on the database.
	return f.downloadQuickly(ctx, d)
}

// runBypassesFeed reports whether run is installing the archive d, and got it from an upload or for a rollback. A run
// uses the feed's host only if its release was downloaded from there. last is the latest download, or nil.
func runBypassesFeed(run *runstate.Run, last *job, d archive.Digest) bool {
	beingInstalled := decide.UnderWay(run) && run.Archive.Digest == string(d)
	fromFeed := run.Kind != tracking.KindRollback && last != nil && last.Digest == string(d)
	return beingInstalled && !fromFeed
}

// downloadQuickly downloads the archive d, but fails early if the host is slow or has failed recently, so that the
// caller can use the fleet's database instead.
func (f *Follower) downloadQuickly(ctx context.Context, d archive.Digest) (io.ReadCloser, error) {
	if failedAt := f.hostFailed.Load(); failedAt != nil && time.Since(*failedAt) < hostPause {
		return nil, errNotInFeed
	}

	// A stall cancels the download. A deadline would not do: the download may poll the feed, and a poll that exceeds a
	// deadline counts as failed, which blocks updates.
	downloadCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	stallTimer := time.AfterFunc(stepTime, cancel)
	defer stallTimer.Stop()

	body, err := f.download(downloadCtx, d, resetOnEachStep(stallTimer))
	if err == nil || ctx.Err() != nil { // the download has succeeded, or the caller has given up
		return body, err
	}

	if downloadCtx.Err() != nil { // the caller has not cancelled it, so the timer has
		err = errSlowHost
	}
	if err != errNotInFeed { // the host is at fault, so avoid it for hostPause
		now := time.Now()
		f.hostFailed.Store(&now)
	}
	return nil, err
}

// resetOnEachStep returns a progress callback that restarts timer whenever a download has advanced by a step: stepSize,
// or a quarter of a small archive.
func resetOnEachStep(timer *time.Timer) func(have, size int64) {
	var lastStep int64
	return func(have, size int64) {
		if have-lastStep >= min(stepSize, size/4) {
			lastStep = have
			timer.Reset(stepTime)
		}
	}
}

// download fetches the archive d from the feed's source into a temporary file, which is deleted on Close. Only one such
// file exists at a time. It refreshes the feed first if the known copy does not list d.
func (f *Follower) download(ctx context.Context, d archive.Digest,
	progress func(have, size int64)) (io.ReadCloser, error) {
	entry, found := f.findArchive(d)
	if !found && f.mayPollAgain() {
		f.pollNow(ctx)
		entry, found = f.findArchive(d)
	}
	if !found {
		return nil, errNotInFeed
	}

	// The name is fixed, so that crashes leave at most one file. Wait until it is free.
	path := filepath.Join(f.c.Dir, "archive.fetching")
	select {
	case f.fetching <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	cleanUp := func() {
		_ = os.Remove(path)
		<-f.fetching
	}

	file, err := f.downloadTo(ctx, path, entry, progress)
	if err != nil {
		cleanUp()
		return nil, err
	}
	return tempFile{File: file, end: cleanUp}, nil
}

// downloadTo replaces the file at path with the archive that entry describes, and opens it.
func (f *Follower) downloadTo(ctx context.Context, path string, entry feed.Archive,
	progress func(have, size int64)) (*os.File, error) {
	_ = os.Remove(path)
	if err := f.prepareDownloadDir(path, entry, nil); err != nil {
		return nil, err
	}
	if err := f.source.Archive(ctx, entry, path, func(have int64) { progress(have, entry.Size) }); err != nil {
		return nil, err
	}
	return os.Open(path)
}

// findArchive looks up the archive with the digest d in this member's copy of the feed.
func (f *Follower) findArchive(d archive.Digest) (feed.Archive, bool) {
	if known, _ := f.currentFeed(); known != nil && f.source != nil {
		for _, r := range known.Releases {
			for _, a := range r.Archives {
				if a.Digest() == d {
					return a, true
				}
			}
		}
	}
	return feed.Archive{}, false
}

// mayPollAgain rate-limits the unscheduled polls of fleet members, which cannot get the feed from each other. It allows
// one per second, or after a failure, one at the next retry time.
func (f *Follower) mayPollAgain() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.own.Problem != nil {
		return !time.Now().Before(f.nextPoll)
	}
	return time.Since(f.own.CheckedAt) >= time.Second
}

// A tempFile is a downloaded archive that is deleted on Close.
type tempFile struct {
	*os.File
	end func()
}

// Close closes and deletes the file, and lets the next download begin.
func (d tempFile) Close() error {
	defer d.end()
	return d.File.Close()
}
