package staging

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// progress is this member's progress in getting the release of one run.
type progress struct {
	run       string
	lacks     *runstate.Lack // why the release is not held
	lost      bool           // the archive was missing from the store, or was rejected
	installed bool           // this member runs the release, which counts as holding it
	corrupt   int            // how often the stored archive was corrupt
	full      int            // how often a write failed although there seemed to be space
}

// progressOf returns this member's progress in getting the release of run, and resets it if it belonged to another run.
// The caller holds s.mu.
func (s *Stager) progressOf(run string) *progress {
	if s.progress.run != run {
		s.progress = progress{run: run}
	}
	return &s.progress
}

// maxCorrupt limits how often an archive is fetched because the stored copy was corrupt.
const maxCorrupt = 3

// Hold takes the next step toward having a verified, unpacked copy of the release of v.Run. It always verifies the
// archive, even if other members have. If the archive is missing or does not fit, Hold starts a background task, which
// wakes the control loop when it is done.
//
// If this member can never hold the release, rejected gives the reason. The caller then fails the turn or the run, or
// calls Reject. An error may be temporary.
func (s *Stager) Hold(ctx context.Context, v *decide.View) (rejected *runstate.Lack, err error) {
	run := decide.WithArchive(v.Run)
	digest := archive.Digest(run.Archive.Digest)
	release, need, err := s.writerFor(&run).verify(ctx, digest)
	if err == nil && !isReleaseOf(&run, release) {
		err = &archive.Error{Reason: archive.DigestMismatch,
			Detail: "the archive in the store is not the release of this run"}
	}
	if err != nil {
		return s.handleUnverified(ctx, v, &run, need, err)
	}

	s.mu.Lock()
	s.sweptFor = "" // request a sweep: a change of the record may have made the unpacked files useless
	s.verified = release
	state := s.progressOf(run.ID)
	state.lacks = nil
	state.lost = false
	s.mu.Unlock()

	s.warnUnsigned(release.Release(), digest, run.By)
	return nil, nil
}

// handleUnverified reacts to an archive of run whose verification has failed with cause: it fetches the archive, waits
// for free space, or rejects it. need is the space that unpacking takes, if known. rejected is set if this member can
// never hold the release. An error may be temporary.
func (s *Stager) handleUnverified(ctx context.Context, v *decide.View, run *runstate.Run, need archive.Unpacking,
	cause error) (rejected *runstate.Lack, err error) {
	remedy := s.diagnoseUnverified(ctx, v, run, cause)
	if ctx.Err() != nil {
		return nil, cause
	}

	switch remedy {
	case remedyFetch:
		return s.fetchOrReject(ctx, run), nil
	case remedyAwaitSpace:
		full := asNoSpace(cause)
		s.setLack(runstate.Lack{Run: run.ID, Reason: full.Reason, Text: "cannot unpack the archive: " + full.Message})
		s.startTask(ctx, run, func(ctx context.Context) { s.writerFor(run).awaitSpace(ctx, need) })
		return nil, nil
	case remedyDeleteCopy:
		if err := s.c.Archives.Delete(ctx, archive.Digest(run.Archive.Digest)); err != nil {
			return nil, fmt.Errorf("upgrade: remove a damaged archive: %w", err)
		}
		return nil, nil // the next call fetches it
	case remedyReject:
		return rejection(run, cause), nil
	default:
		reason := refuseUpload(cause).Reason
		s.setLack(runstate.Lack{Run: run.ID, Reason: reason, Text: "cannot unpack the archive: " + cause.Error()})
		return nil, fmt.Errorf("upgrade: get the release: %w", cause)
	}
}

// An archiveRemedy is what a member does about an archive that has failed verification.
type archiveRemedy int

const (
	remedyRetry      archiveRemedy = iota // the error may be temporary
	remedyFetch                           // the archive is missing, and can be fetched
	remedyAwaitSpace                      // its files do not fit on the disk
	remedyDeleteCopy                      // this member's copy is damaged, and can be fetched again
	remedyReject                          // this member can never hold the release
)

// diagnoseUnverified chooses the remedy for an archive of run whose verification has failed with cause, and notes a
// missing or corrupt copy in this member's progress.
func (s *Stager) diagnoseUnverified(ctx context.Context, v *decide.View, run *runstate.Run, cause error) archiveRemedy {
	missing := errors.Is(cause, fs.ErrNotExist)
	invalid := errors.As(cause, new(*archive.Error)) || errors.Is(cause, archive.ErrDigest)
	fetchable := !v.Standalone() || v.Fleet // another member or the fleet's shared storage can supply a copy
	damagedCopy := invalid && fetchable && s.isCorrupt(ctx, archive.Digest(run.Archive.Digest))

	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweptFor = "" // request a sweep: a change of the record may have made the unpacked files useless
	state := s.progressOf(run.ID)
	if missing {
		state.lost = true
	} else if damagedCopy {
		state.corrupt++
	}

	switch {
	case missing && fetchable:
		return remedyFetch
	case asNoSpace(cause) != nil:
		return remedyAwaitSpace
	case damagedCopy && state.corrupt < maxCorrupt:
		return remedyDeleteCopy // a fresh copy may be intact
	case missing || invalid:
		// Nobody can supply a copy, the archive itself is invalid, or too many copies were damaged.
		return remedyReject
	}
	return remedyRetry // any other error may be temporary
}

// fetchOrReject starts fetching the archive of run, or returns a rejection if it is too large for this member.
func (s *Stager) fetchOrReject(ctx context.Context, run *runstate.Run) *runstate.Lack {
	limit := s.c.Trust.maxArchive()
	if run.Archive.Size > limit {
		return rejection(run, &archive.Error{Reason: archive.TooLarge, Limit: "Config.MaxArchive",
			Detail: fmt.Sprintf("the record names an archive of %d bytes, more than the %d allowed here",
				run.Archive.Size, limit)})
	}
	s.beginFetch(ctx, *run)
	return nil
}

// rejection returns the report that this member has refused or lost the archive of r, because of the error why.
func rejection(r *runstate.Run, why error) *runstate.Lack {
	if bad, ok := errors.AsType[*archive.Error](why); ok {
		return &runstate.Lack{Run: r.ID, Reason: bad.Reason, Text: NotAccepted + why.Error(), Refused: true}
	}
	return &runstate.Lack{Run: r.ID, Reason: reasons.ArchiveLost, Text: "does not have the release: " + why.Error(),
		Refused: true}
}

// Reject adds why, a rejection returned by Hold, to this member's report, and returns true. The exception is a member
// that already runs the binary in the archive: it counts as holding the release, and Reject returns false. Signatures
// do not matter then, because nothing is installed, and a new binary may trust other keys than those that signed its
// own release.
func (s *Stager) Reject(ctx context.Context, v *decide.View, why runstate.Lack) bool {
	if !s.runsRelease(ctx, v) {
		s.setLack(why)
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progressOf(v.Run.ID).installed = true
	return false
}

// setLack records why this member does not have the release, for its next report. If the reason is new, setLack logs it
// and wakes the control loop.
func (s *Stager) setLack(lack runstate.Lack) {
	s.mu.Lock()
	p := s.progressOf(lack.Run)
	changed := p.lacks == nil || p.lacks.Reason != lack.Reason
	p.lacks = &lack
	p.lost = p.lost || lack.Refused
	s.mu.Unlock()
	if changed {
		s.c.Log.Warn("cannot get the release", "run", lack.Run, "reason", lack.Reason, "text", lack.Text)
		s.c.Record.Wake()
	}
}

// isCorrupt reports whether the bytes in the store no longer have the digest d.
func (s *Stager) isCorrupt(ctx context.Context, d archive.Digest) bool {
	r, _, err := s.c.Archives.Open(ctx, d)
	if err == nil {
		defer r.Close()
		_, err = io.Copy(io.Discard, sched.Yielding(r))
	}
	return errors.Is(err, archive.ErrDigest)
}

// runsRelease reports whether this member already runs the binary that the archive of v.Run has for it. It compares
// digests, and verifies no signature.
func (s *Stager) runsRelease(ctx context.Context, v *decide.View) bool {
	head, err := s.readHead(ctx, archive.Digest(v.Run.Archive.Digest))
	if err != nil || string(archive.DigestOf(head.Sums)) != v.Run.Archive.Sums {
		return false
	}
	binary := s.c.Trust.listedBinary(head)
	return binary != "" && string(binary) == v.Local.Digest
}

// readHead reads the manifest, checksums and signatures of the archive d in the store.
func (s *Stager) readHead(ctx context.Context, d archive.Digest) (archive.Head, error) {
	r, size, err := s.c.Archives.Open(ctx, d)
	if err != nil {
		return archive.Head{}, err
	}
	defer r.Close()
	return archive.ReadHead(seekingAt{r}, size)
}

// listedBinary returns the digest of the binary that head, an archive's metadata, lists for this machine, or "" if
// there is none. It only identifies the binary, so it turns off the checks of signatures, expiry and downgrades.
func (t Trust) listedBinary(head archive.Head) archive.Digest {
	p := t.Policy()
	p.Keys = nil
	p.Threshold = 0
	p.AllowUnsigned = true
	p.Floor = 0
	p.AnyTime = true
	rel, err := p.CheckHead(head)
	if err != nil {
		return ""
	}
	return t.BinaryIn(rel).Digest
}

// seekingAt adapts an io.ReadSeeker to io.ReaderAt. It is not safe for concurrent use.
type seekingAt struct{ r io.ReadSeeker }

func (s seekingAt) ReadAt(p []byte, off int64) (int, error) {
	if _, err := s.r.Seek(off, io.SeekStart); err != nil {
		return 0, err
	}
	n, err := io.ReadFull(s.r, p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}

// verify verifies an archive in the store against this machine's policy, and unpacks the missing files if they fit. It
// also returns the space that unpacking needed, which is zero if verification failed earlier.
func (w storeWriter) verify(ctx context.Context, digest archive.Digest) (archive.Verified, archive.Unpacking, error) {
	policy := w.stager.c.Trust.Policy()
	policy.AnyTime = w.anyTime
	// Floor is the minimum release counter, which prevents downgrades. With allowOlder, AdmitOlder does that below.
	if w.allowOlder || w.noFloor {
		policy.Floor = 0
	}

	// Check calls Room before it unpacks anything.
	var need archive.Unpacking
	policy.Room = func(ctx context.Context, u archive.Unpacking) error {
		need = u
		if err := w.ensureSpaceToUnpack(ctx, u); err != nil {
			return err
		}
		if w.checkOthers == nil || w.skipSpaceCheck {
			return nil
		}
		return w.checkOthers(ctx, u.Release.Size+u.Release.Unpacked)
	}

	release, err := archive.Check(ctx, w.store(), digest, policy)
	if err != nil {
		return release, need, nameConfigField(err)
	}
	if w.allowOlder {
		if err := w.stager.c.Trust.AdmitOlder(release.Release()); err != nil {
			return archive.Verified{}, need, err
		}
	}
	return release, need, nil
}

// verifyForRequest verifies and unpacks a stored archive for an operator's request, and returns errors as an
// *api.Refusal. It stops when the server shuts down, because a large archive takes seconds, and shutdown waits for open
// requests.
func (w storeWriter) verifyForRequest(ctx context.Context, digest archive.Digest) (archive.Verified, error) {
	life := w.stager.c.Life
	ctx, cancel := life.Bound(ctx)
	defer cancel()
	rel, _, err := w.verify(ctx, digest)
	if err == nil {
		return rel, nil
	}
	if no := life.ShuttingDown(); no != nil {
		return rel, no
	}
	return rel, RefuseArchive(err)
}
