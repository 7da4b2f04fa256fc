package staging

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// fetchShared copies the archive of r from the fleet's shared storage into the local store. It retries until ctx is
// done, because the member that received the upload may still be writing the archive there. Lack of space and lasting
// failures appear in this member's report.
func (s *Stager) fetchShared(ctx context.Context, r *tracking.Run) error {
	began := time.Now()
	fulls := 0
	for attempt := 0; ; attempt++ {
		w := s.writerFor(r)
		next := backoff.Delay(attempt, 100*time.Millisecond, 10*time.Second)
		err := w.ensureSpace(ctx, nil, r.Archive.Size, 1, archive.Digest(r.Archive.Digest))
		fits := err == nil
		if fits {
			err = w.copyShared(ctx, r.Archive)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		switch full := asNoSpace(err) != nil; {
		case full:
			s.setLack(tracking.Lack{Run: r.ID, Reason: reasons.NoSpace, Text: "cannot store the archive: " + err.Error()})
			if fits {
				next = peer.DiskFullDelay(fulls)
				fulls = fulls + 1
			}
		case time.Since(began) > 10*time.Second:
			s.setLack(tracking.Lack{Run: r.ID, Reason: reasons.HoldersDoNotAnswer, Text: "cannot fetch the archive: " + err.Error()})
		}
		if err := wait.For(ctx, next); err != nil {
			return err
		}
	}
}

// copyShared copies a from the fleet's shared storage into the local store.
func (w storeWriter) copyShared(ctx context.Context, a tracking.Archive) error {
	body, err := w.stager.c.Shared(ctx, archive.Digest(a.Digest))
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = w.store().Put(ctx, archive.Digest(a.Digest), &limitedReader{r: body, left: a.Size, announced: -1})
	return err
}

// Obtain makes one attempt to fetch and verify the release of r, which need not be the run in the record. A fleet
// member uses it to catch up. The regular cleanup deletes nothing from the store until Unpin is called.
func (s *Stager) Obtain(ctx context.Context, r tracking.Run) (archive.Verified, error) {
	a := r.Archive
	if limit := s.c.Trust.maxArchive(); a.Size > limit {
		return archive.Verified{}, fmt.Errorf("its archive has %d bytes, more than the %d of Config.MaxArchive", a.Size, limit)
	}
	s.pinned.Store(true)
	w := storeWriter{stager: s, skipSpaceCheck: skipsSpace(r.Overrides), allowOlder: s.c.Trust.liftsFloor(&r)}
	digest := archive.Digest(a.Digest)
	rel, _, err := w.verify(ctx, digest)
	if errors.Is(err, fs.ErrNotExist) || err != nil && s.isCorrupt(ctx, digest) {
		if err = w.ensureSpace(ctx, nil, a.Size, 1); err == nil {
			err = w.copyShared(ctx, a)
		}
		if err != nil {
			return rel, fmt.Errorf("get its archive: %w", err)
		}
		rel, _, err = w.verify(ctx, digest)
	}
	if m := rel.Release().Manifest; err == nil && m.Version != "" && !version.Same(m.Version, a.Version) {
		return archive.Verified{}, fmt.Errorf("the record lists the archive of %s for this version", m.Version)
	}
	return rel, err
}

// Unpin resumes the deletion of unneeded archives, which Obtain suspended to protect the release that it fetched.
func (s *Stager) Unpin() {
	if s.pinned.Swap(false) {
		s.setSweptFor("")
	}
}
