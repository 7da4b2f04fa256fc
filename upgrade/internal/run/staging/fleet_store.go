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
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// fetchShared copies the archive of r from the fleet's shared storage into the local store. It retries until ctx is
// done, because the member that received the upload may still be writing the archive there. Lack of space and lasting
// failures appear in this member's report.
func (s *Stager) fetchShared(ctx context.Context, r *runstate.Run) error {
	began := time.Now()
	failedWrites := 0 // writes that found the disk full although there seemed to be space
	for attempt := 0; ; attempt++ {
		writer := s.writerFor(r)
		err := writer.ensureSpace(ctx, nil, r.Archive.Size, 1, archive.Digest(r.Archive.Digest))
		seemedToFit := err == nil
		if seemedToFit {
			err = writer.copyShared(ctx, r.Archive)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}

		s.reportSharedFailure(r, err, time.Since(began))

		// If the disk is full although the archive seemed to fit, the cause may be a quota, which no check can see.
		delay := backoff.Delay(attempt, 100*time.Millisecond, 10*time.Second)
		if seemedToFit && asNoSpace(err) != nil {
			delay = peer.DiskFullDelay(failedWrites)
			failedWrites++
		}
		if err := wait.For(ctx, delay); err != nil {
			return err
		}
	}
}

// reportSharedFailure adds err, a failure to fetch the archive of r from the shared storage, to this member's report.
// Lack of space is reported at once, and any other failure only when it has lasted for a while.
func (s *Stager) reportSharedFailure(r *runstate.Run, err error, lasted time.Duration) {
	switch {
	case asNoSpace(err) != nil:
		text := "cannot store the archive: " + err.Error()
		s.setLack(runstate.Lack{Run: r.ID, Reason: reasons.NoSpace, Text: text})
	case lasted > 10*time.Second:
		text := "cannot fetch the archive: " + err.Error()
		s.setLack(runstate.Lack{Run: r.ID, Reason: reasons.HoldersDoNotAnswer, Text: text})
	}
}

// copyShared copies a from the fleet's shared storage into the local store.
func (w storeWriter) copyShared(ctx context.Context, a runstate.Archive) error {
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
func (s *Stager) Obtain(ctx context.Context, r runstate.Run) (archive.Verified, error) {
	want := r.Archive
	if limit := s.c.Trust.maxArchive(); want.Size > limit {
		return archive.Verified{}, fmt.Errorf("its archive has %d bytes, more than the %d of Config.MaxArchive",
			want.Size, limit)
	}
	s.pinned.Store(true)

	writer := storeWriter{stager: s, skipSpaceCheck: skipsSpace(r.Overrides), allowOlder: s.c.Trust.liftsFloor(&r)}
	release, err := writer.verifyOrCopyShared(ctx, want)
	if err != nil {
		return release, err
	}

	if got := release.Release().Manifest.Version; got != "" && !version.Same(got, want.Version) {
		return archive.Verified{}, fmt.Errorf("the record lists the archive of %s for this version", got)
	}
	return release, nil
}

// verifyOrCopyShared verifies the archive want. If the store has no intact copy, it copies one from the fleet's shared
// storage, and verifies that.
func (w storeWriter) verifyOrCopyShared(ctx context.Context, want runstate.Archive) (archive.Verified, error) {
	digest := archive.Digest(want.Digest)
	release, _, err := w.verify(ctx, digest)
	if err == nil {
		return release, nil
	}
	needsCopy := errors.Is(err, fs.ErrNotExist) || w.stager.isCorrupt(ctx, digest)
	if !needsCopy {
		return release, err
	}

	if err := w.ensureSpace(ctx, nil, want.Size, 1); err != nil {
		return release, fmt.Errorf("get its archive: %w", err)
	}
	if err := w.copyShared(ctx, want); err != nil {
		return release, fmt.Errorf("get its archive: %w", err)
	}
	release, _, err = w.verify(ctx, digest)
	return release, err
}

// Unpin resumes the deletion of unneeded archives, which Obtain suspended to protect the release that it fetched.
func (s *Stager) Unpin() {
	if s.pinned.Swap(false) {
		s.setSweptFor("")
	}
}
