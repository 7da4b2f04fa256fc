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
	sh, err := f.loadShared(ctx)
	if err != nil {
		return nil, err
	}
	r, err := f.c.Record.Run(ctx)
	if err != nil {
		return nil, err
	}
	fromFeed := r.Kind != tracking.KindRollback && sh.Download != nil && sh.Download.Digest == string(d)
	switch {
	case sh.policy.Mode == api.AutoOff:
		return nil, fmt.Errorf("the update policy is off, so the feed is not read: %w", fs.ErrNotExist)
	case !slices.Contains(decide.NeededArchives(&r), string(d)): // there is no other source
		return f.download(ctx, d, func(int64, int64) {})
	case decide.UnderWay(&r) && r.Archive.Digest == string(d) && !fromFeed: // an upload or a rollback
		return nil, errNotInFeed
	}
	return f.downloadQuickly(ctx, d)
}

// downloadQuickly downloads the archive d, but fails early if the host is slow or has failed recently, so that the
// caller can use the fleet's database instead.
func (f *Follower) downloadQuickly(ctx context.Context, d archive.Digest) (io.ReadCloser, error) {
	if at := f.hostFailed.Load(); at != nil && time.Since(*at) < hostPause {
		return nil, errNotInFeed
	}
	limited, cancel := context.WithCancel(ctx) // a deadline would count as a failed poll, and block updates
	defer cancel()
	timer := time.AfterFunc(stepTime, cancel)
	defer timer.Stop()
	var reached int64
	body, err := f.download(limited, d, func(have, size int64) {
		if have-reached >= min(stepSize, size/4) {
			reached = have
			timer.Reset(stepTime)
		}
	})
	if err == nil || ctx.Err() != nil {
		return body, err
	}
	if limited.Err() != nil {
		err = errSlowHost
	}
	if now := time.Now(); err != errNotInFeed {
		f.hostFailed.Store(&now)
	}
	return nil, err
}

// download fetches the archive d from the feed's source into a temporary file, which is deleted on Close. Only one such
// file exists at a time. It refreshes the feed first if the known copy does not list d.
func (f *Follower) download(ctx context.Context, d archive.Digest,
	progress func(have, size int64)) (io.ReadCloser, error) {
	a, found := f.findArchive(d)
	if !found && f.mayPollAgain() {
		f.pollNow(ctx)
		a, found = f.findArchive(d)
	}
	if !found {
		return nil, errNotInFeed
	}
	path := filepath.Join(f.c.Dir, "archive.fetching") // a fixed name, so crashes leave at most one file
	select {
	case f.fetching <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	end := func() {
		_ = os.Remove(path)
		<-f.fetching
	}
	_ = os.Remove(path)
	err := f.prepareDownloadDir(path, a, nil)
	if err == nil {
		err = f.source.Archive(ctx, a, path, func(have int64) { progress(have, a.Size) })
	}
	var file *os.File
	if err == nil {
		file, err = os.Open(path)
	}
	if err != nil {
		end()
		return nil, err
	}
	return tempFile{file, end}, nil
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
