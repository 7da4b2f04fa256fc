package staging

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// A storeWriter writes one archive into the store and unpacks it, while checking the free space.
type storeWriter struct {
	stager         *Stager
	skipSpaceCheck bool // the operator has skipped the check of the free space
	anyTime        bool // the archive is staged: its expiry is checked when a run begins
	allowOlder     bool // Trust.AdmitOlder replaces the floor
	noFloor        bool // ignore the floor, because the archive is only stored, not installed

	// clear deletes all blobs except keep from the store, and reports whether it deleted any. It is nil if nothing may
	// be deleted.
	clear func(ctx context.Context, keep ...archive.Digest) bool

	// checkOthers returns an error if another member lacks need bytes. It may be nil.
	checkOthers func(ctx context.Context, need int64) error
}

// writerFor returns a storeWriter that stores and verifies the archive of r, with the exceptions that r allows: a
// skipped check of free space, no expiry check once staging is over, and an older release in a fleet's rollback.
func (s *Stager) writerFor(r *runstate.Run) storeWriter {
	return storeWriter{
		stager:         s,
		skipSpaceCheck: skipsSpace(r.Overrides),
		anyTime:        r.Status != tracking.Staging,
		allowOlder:     s.c.Trust.liftsFloor(r),
		clear:          s.clearIfIdle,
	}
}

// skipsSpace reports whether skip, a list of skipped checks, includes the check of the store's free space.
func skipsSpace(skip []string) bool { return slices.Contains(skip, "store-space") }

// ensureSpace returns a refusal unless the store has space for that many bytes and files. If space is short and
// deleting is allowed, it first deletes all blobs except keep. rel is the release to be written, or nil if not yet
// known.
func (w storeWriter) ensureSpace(ctx context.Context, rel *archive.Release, bytes, files int64, keep ...archive.Digest) error {
	if w.skipSpaceCheck {
		return nil
	}
	err := w.stager.checkSpace(rel, bytes, files)
	if err != nil && w.clear != nil && w.clear(ctx, keep...) {
		err = w.stager.checkSpace(rel, bytes, files)
	}
	return err
}

// ensureSpaceToUnpack returns a refusal unless the store has space for the files of u. It may delete the blobs of other
// releases to free some.
func (w storeWriter) ensureSpaceToUnpack(ctx context.Context, u archive.Unpacking) error {
	return w.ensureSpace(ctx, &u.Release, u.Bytes, int64(u.Files), u.Release.Blobs()...)
}

// checkSpace returns a refusal if the store's disk lacks space for that many bytes and files. It returns nil if the
// store's directory is unknown.
func (s *Stager) checkSpace(rel *archive.Release, bytes, files int64) error {
	machine := s.c.Machine
	if machine.Store == "" {
		return nil
	}
	machine.Release = rel
	f := machine.CheckStoreSpace(bytes, files)
	if f.Result != api.Fail {
		return nil
	}
	s.c.Log.Debug("no free space for an archive", "bytes", bytes, "files", files, "seen", f.Seen)
	return &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Member: s.c.Self,
		Message: f.Title + " " + f.Seen, Remedy: f.Fix.Text}
}

// spaceInterval is the time between two polls of a disk that lacks free space.
const spaceInterval = time.Second

// awaitSpace waits until the store has space for need, or ctx is done. It writes nothing. If there already seems to be
// space, the last write failed for another reason, such as a quota or other writers, so awaitSpace backs off first.
func (w storeWriter) awaitSpace(ctx context.Context, need archive.Unpacking) {
	if w.ensureSpaceToUnpack(ctx, need) == nil {
		stager := w.stager
		stager.mu.Lock()
		earlierFailures := stager.progress.full
		stager.progress.full++
		stager.mu.Unlock()
		wait.For(ctx, peer.DiskFullDelay(earlierFailures))
	}

	for ctx.Err() == nil && w.ensureSpaceToUnpack(ctx, need) != nil {
		wait.For(ctx, spaceInterval)
	}
}

// store returns the archive store to write to. If free space is being checked, its writes fail before they fill the
// disk.
func (w storeWriter) store() archive.Store {
	c := &w.stager.c
	if c.Machine.Store == "" || w.skipSpaceCheck {
		return c.Archives
	}
	return reservingStore{Store: c.Archives, dir: c.Machine.Store, member: c.Self}
}

// A reservingStore stops a write when the disk's free space drops to the reserve. A check in advance is not enough,
// because the size may be unknown, and the application writes to the same disk.
type reservingStore struct {
	archive.Store
	dir, member string
}

// Put stores the content of r, but fails before it uses the disk space that is reserved for the application.
func (s reservingStore) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	return s.Store.Put(ctx, want, &reservingReader{r: r, dir: s.dir, member: s.member})
}

// A reservingReader reads from r, but fails once the free space in dir drops to the reserve.
type reservingReader struct {
	r           io.Reader
	dir, member string
	left        int64 // bytes until the free space is measured again
}

// Read reads data that is about to be written to s.dir. It measures the free space there at intervals, and fails when
// only the reserve for the application is left.
func (s *reservingReader) Read(p []byte) (int, error) {
	if s.left <= 0 {
		var err error
		s.left, err = precheck.Spare(s.dir)
		if err != nil {
			return 0, &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Member: s.member, Err: err,
				Message: "the disk of the archive store is nearly full; nothing of the archive was kept",
				Remedy:  "free space on this member and send it again"}
		}
	}
	n, err := s.r.Read(p[:min(int64(len(p)), s.left)])
	s.left -= int64(n)
	return n, err
}
