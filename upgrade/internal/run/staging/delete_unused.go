package staging

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Sweep deletes the blobs that the record does not reference from the archive store. It does nothing during an upload,
// which does its own sweep.
func (s *Stager) Sweep(ctx context.Context) error {
	if !s.tryLockStore() {
		return nil
	}
	defer s.unlockStore()
	return s.sweep(ctx)
}

// AwaitSweep deletes unneeded files from the archive store, after waiting for any upload or other cleanup to finish. If
// that takes more than storeLockTimeout, it deletes nothing and returns nil.
func (s *Stager) AwaitSweep(ctx context.Context) error {
	select {
	case s.exclusive <- struct{}{}:
		defer s.unlockStore()
		return s.sweep(ctx)
	case <-time.After(storeLockTimeout):
		return nil
	case <-ctx.Done():
		return record.Unavailable(context.Cause(ctx))
	}
}

// sweepKey returns a string that changes whenever the archive store should be checked again for files to delete. It
// covers the run, its archive, whether the run has ended, and whether the journal is idle. Prune deletes nothing until
// the last two are true, and a turn or a trial can outlast its run.
func (s *Stager) sweepKey(r runstate.Run) string {
	return fmt.Sprint(r.ID, " ", r.Archive.Digest, " ", r.LastGood, " ", !r.Ended.IsZero(), " ", s.c.Trust.Journal.Now().Idle())
}

// setSweptFor records the state (see sweepKey) in which unneeded archives were last deleted, so that the cleanup is
// repeated only after a change. The key "" forces another cleanup.
func (s *Stager) setSweptFor(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweptFor = key
}

// sweep deletes the blobs that the current run does not need from the archive store, and calls Config.Prune. The caller
// holds s.exclusive.
func (s *Stager) sweep(ctx context.Context) error {
	run, err := s.c.Record.Run(ctx)
	if err != nil {
		return err
	}
	s.recordCosigners(ctx)        // first, because it reads archives that may be deleted below
	sweptState := s.sweepKey(run) // the store needs another sweep once this key changes
	s.c.Prune(ctx, run)

	// keep is nil if the needed blobs cannot be determined now. Nothing is deleted then.
	keep, err := s.referenced(ctx, decide.WithArchive(run))
	if err != nil {
		return err
	}
	for info, err := range s.c.Archives.List(ctx) {
		if err != nil {
			return fmt.Errorf("upgrade: sweep the archive store: %w", err)
		}

		// The store is pinned while a fleet member catches up, since it may use a release that the run does not name.
		mayBeNeeded := keep == nil || keep[info.Digest] || s.pinned.Load()
		if mayBeNeeded {
			continue
		}
		if err := s.c.Archives.Delete(ctx, info.Digest); err != nil {
			return fmt.Errorf("upgrade: sweep the archive store: %w", err)
		}
	}

	s.setSweptFor(sweptState)
	return nil
}

// referenced returns the stored files that a cleanup must keep for the run r: its archive, and the files unpacked from
// it. It returns nil if they cannot be determined now, and the caller then deletes nothing.
func (s *Stager) referenced(ctx context.Context, r runstate.Run) (map[archive.Digest]bool, error) {
	if r.Archive.Digest == "" {
		s.setVerified(archive.Verified{}) // forget the cached release, since the caller deletes all files
		return map[archive.Digest]bool{}, nil
	}

	// Only a verified release lists its unpacked files, so use the cached one if it belongs to r.
	digest := archive.Digest(r.Archive.Digest)
	if cached := s.Verified(); isReleaseOf(&r, cached) {
		return archiveAndBlobs(digest, cached), nil
	}

	// Forget the cached release. The caller is about to delete its files, so if that release is staged again, it has to
	// be unpacked again.
	s.setVerified(archive.Verified{})

	release, _, err := s.writerFor(&r).verify(ctx, digest)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err == nil {
		return archiveAndBlobs(digest, release), nil
	}

	// The unpacked files are unknown. They may still be needed, unless the run has ended.
	if r.Status == tracking.Finished || r.Status == tracking.Failed {
		return map[archive.Digest]bool{digest: true}, nil
	}
	return nil, nil
}

// archiveAndBlobs returns the set of stored files that make up release: its archive, which has the given digest, and
// the files unpacked from it.
func archiveAndBlobs(digest archive.Digest, release archive.Verified) map[archive.Digest]bool {
	files := map[archive.Digest]bool{digest: true}
	for _, blob := range release.Release().Blobs() {
		files[blob] = true
	}
	return files
}

// clear frees space by deleting all blobs except keep from the store, and reports whether it deleted any. The caller
// holds s.exclusive.
func (s *Stager) clear(ctx context.Context, keep ...archive.Digest) (deleted bool) {
	s.recordCosigners(ctx)
	for info, err := range s.c.Archives.List(ctx) {
		if err == nil && !slices.Contains(keep, info.Digest) {
			err = s.c.Archives.Delete(ctx, info.Digest)
			deleted = deleted || err == nil
		}
		if err != nil {
			s.c.Log.Warn("cannot delete an earlier archive", "error", err)
			break
		}
	}
	return deleted
}

// clearIfIdle locks the store and deletes all blobs except keep, and reports whether it deleted any. It does nothing
// during an upload, which frees its own space.
func (s *Stager) clearIfIdle(ctx context.Context, keep ...archive.Digest) bool {
	if !s.tryLockStore() {
		return false
	}
	defer s.unlockStore()
	return s.clear(ctx, keep...)
}
