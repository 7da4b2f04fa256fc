package follow

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/feed"
)

// Archive downloads the archive d, for a member of a fleet. The error wraps fs.ErrNotExist if the feed
// does not have it. Closing the result removes the download.
func (f *Follower) Archive(ctx context.Context, d archive.Digest) (io.ReadCloser, error) {
	a, found := f.find(d)
	if !found && f.source != nil && f.mayPollAgain() {
		f.pollSoon(ctx)
		a, found = f.find(d)
	}
	if !found {
		return nil, fmt.Errorf("the feed does not have it: %w", fs.ErrNotExist)
	}
	path := filepath.Join(f.c.Dir, "archive.fetching") // one name, so that a crash leaves no more than one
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
	err := f.makeRoom(path, a, nil)
	if err == nil {
		err = f.source.Archive(ctx, a, path, func(int64) {})
	}
	var file *os.File
	if err == nil {
		file, err = os.Open(path)
	}
	if err != nil {
		end()
		return nil, err
	}
	return downloaded{file, end}, nil
}

// find returns the archive d of the feed that this member knows.
func (f *Follower) find(d archive.Digest) (feed.Archive, bool) {
	if known, _ := f.known(); known != nil && f.source != nil {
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

// mayPollAgain reports whether a member of a fleet may ask the source out of turn, which it does in
// place of asking another member.
func (f *Follower) mayPollAgain() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.own.Problem != nil {
		return !time.Now().Before(f.nextPoll)
	}
	return time.Since(f.own.CheckedAt) >= time.Second
}

type downloaded struct {
	*os.File
	end func()
}

func (d downloaded) Close() error {
	defer d.end()
	return d.File.Close()
}
