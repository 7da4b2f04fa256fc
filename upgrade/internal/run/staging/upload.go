package staging

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// storeLockTimeout is how long a request waits for an upload or a sweep to end.
const storeLockTimeout = 2 * time.Second

// An Upload receives an archive from an operator into the store. A member accepts one upload at a time. All methods
// except Sweep return errors of type *api.Refusal.
type Upload struct {
	stager *Stager
	body   io.Reader
	opt    api.StageOptions
	end    func()

	// Set by Store:
	previous runstate.Run // the run that was in the record before the upload
	digest   archive.Digest
}

// BeginUpload locks the store for an upload, until End is called. When the server shuts down, reads of body fail, and
// its Abort method is called if it has one.
func (s *Stager) BeginUpload(body io.Reader, opt api.StageOptions) (*Upload, error) {
	cancelAbort := func() bool { return false }
	if abortable, ok := body.(interface{ Abort() }); ok {
		cancelAbort = context.AfterFunc(s.c.Life.Serving(), abortable.Abort)
	}

	select {
	case s.exclusive <- struct{}{}:
	case <-time.After(storeLockTimeout):
		cancelAbort()
		return nil, &api.Refusal{Kind: api.Busy, Reason: reasons.UploadInProgress, Member: s.c.Self,
			Message: "another archive is being uploaded to " + s.c.Self, Remedy: "try again when it is done"}
	}

	end := func() {
		s.unlockStore()
		cancelAbort()
	}
	return &Upload{stager: s, body: s.c.Life.Reader(body), opt: opt, end: end}, nil
}

// End frees the store for the next upload.
func (u *Upload) End() { u.end() }

// Hash consumes the body without storing it, and returns its digest. It returns "" if the body cannot be read or has
// more than limit bytes. The caller uses it to recognize a repeated upload of the staged archive.
func (u *Upload) Hash(limit int64) archive.Digest {
	h := binfile.NewHash()
	if _, err := io.Copy(h, sched.Yielding(&limitedReader{r: u.body, left: limit, announced: u.opt.Size})); err != nil {
		return ""
	}
	return h.Digest()
}

// Needs returns the free space that is known to be needed before the body is read: 0 if no size
// was announced, or that check is skipped. It refuses an archive that is too large.
func (u *Upload) Needs() (int64, error) {
	if limit := u.stager.c.Trust.maxArchive(); u.opt.Size > limit {
		return 0, &api.Refusal{Kind: api.TooLarge, Reason: reasons.ArchiveTooLarge, Remedy: raiseMaxArchive,
			Message: fmt.Sprintf("the archive has %d bytes, the limit is %d", u.opt.Size, limit)}
	}
	if skipsSpace(u.opt.Skip) {
		return 0, nil
	}
	return max(u.opt.Size, 0), nil
}

// Store reads the body into the store, and returns its digest. The archive of the run previous may
// be deleted to make space.
func (u *Upload) Store(ctx context.Context, previous *runstate.Run) (archive.Digest, error) {
	u.previous = *previous
	w := u.writer()
	if err := w.ensureSpace(ctx, nil, max(u.opt.Size, 0), 1); err != nil {
		return "", u.suggestUnstage(err)
	}
	body := &limitedReader{r: u.body, left: u.stager.c.Trust.maxArchive(), announced: u.opt.Size}
	var err error
	u.digest, err = w.store().Put(ctx, u.opt.Digest, body)
	if err != nil {
		return "", refuseUpload(err)
	}
	return u.digest, nil
}

// Verify verifies and unpacks the stored archive. Before unpacking, it calls others, which must return an error unless
// all other members have need bytes free.
func (u *Upload) Verify(ctx context.Context, others func(ctx context.Context, need int64) error) (archive.Verified, error) {
	w := u.writer()
	w.checkOthers = others
	rel, err := w.verifyForRequest(ctx, u.digest)
	if err != nil {
		return rel, u.suggestUnstage(err)
	}
	u.stager.warnUnsigned(rel.Release(), u.digest, u.opt.By)
	return rel, nil
}

// Keep remembers rel as this member's verified release, so that the run need not verify it again. Call it right before
// the run is written.
func (u *Upload) Keep(rel archive.Verified) { u.stager.setVerified(rel) }

// Sweep deletes the blobs that the record does not reference: the upload if it was refused, or otherwise the archive
// that it replaced.
func (u *Upload) Sweep(ctx context.Context) error { return u.stager.sweep(ctx) }

// writer returns the storeWriter for this upload. To free space, it may delete the archive of a finished run, but not
// that of a failed run, which may be retried.
func (u *Upload) writer() storeWriter {
	w := storeWriter{stager: u.stager, skipSpaceCheck: skipsSpace(u.opt.Skip)}
	if s := u.previous.Status; s == tracking.None || s == tracking.Finished {
		w.clear = u.stager.clear
	}
	return w
}

// suggestUnstage extends the remedy of err, if this member lacks space while it keeps the archive of a failed run. It
// returns err.
func (u *Upload) suggestUnstage(err error) error {
	if no := asNoSpace(err); no != nil && no.Member == u.stager.c.Self && u.previous.Status == tracking.Failed {
		no.Remedy += " Or abandon run " + u.previous.ID + ", which failed and may be tried again: unstage removes its archive."
	}
	return err
}

// warnUnsigned logs each use of AllowUnsigned.
func (s *Stager) warnUnsigned(rel archive.Release, d archive.Digest, by string) {
	if rel.Unsigned {
		s.c.Log.Warn("accepting an unsigned archive", "digest", d, "by", by)
	}
}

// errTooLong is returned by a limitedReader whose input exceeds the limit.
var errTooLong = errors.New("more bytes than allowed")

// A limitedReader fails if r has more than left bytes, or fewer than were announced.
type limitedReader struct {
	r         io.Reader
	left      int64
	announced int64 // -1 if no size was announced
	read      int64
}

// Read reads from the input, and fails if that exceeds the size limit or ends before its announced size.
func (l *limitedReader) Read(p []byte) (int, error) {
	if l.left < 0 {
		return 0, errTooLong
	}
	p = p[:min(int64(len(p)), l.left+1)] // one more byte shows that the limit is exceeded
	n, err := l.r.Read(p)
	l.read += int64(n)
	l.left -= int64(n)
	if l.left < 0 {
		return 0, errTooLong
	}
	if err == io.EOF && l.announced > l.read {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
