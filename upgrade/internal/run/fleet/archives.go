package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Open opens the archive d from the release feed's host if possible, and otherwise from the fleet's shared storage.
func (m *Member) Open(ctx context.Context, d archive.Digest) (io.ReadCloser, error) {
	body, err := m.FromFeed(ctx, d)
	if err == nil {
		m.log.Info("fetched the archive from the feed", "digest", d)
		return body, nil
	}
	if !errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil {
		m.log.Warn("cannot get the archive from the feed, asking the fleet", "digest", d, "error", err)
	}
	shared, _, err := m.backend.Archives().Open(ctx, d)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("the fleet does not have it, or not yet")
	}
	return shared, err
}

// archivesRetry is the delay before the shared archives are checked again, after a failure or while an archive is being
// staged.
const archivesRetry = 5 * time.Second

// syncArchivesLoop keeps exactly the archives that members may need in the backend, until ctx is done. It acts only on
// the leader and on the member that received the current upload.
func (m *Member) syncArchivesLoop(ctx context.Context) {
	var last archiveSync

	tick := time.NewTicker(presenceInterval)
	defer tick.Stop()
	for {
		select {
		case <-m.viewChanged:
		case <-tick.C:
		case <-ctx.Done():
			return
		}

		view := m.lastView()
		members, err := m.Members(ctx)
		if err != nil || view.Self == "" { // Self is empty until the control loop has read the record
			continue
		}
		view.Members = members
		if !m.receivedUpload(&view) && !view.Leads() {
			continue
		}

		state := archiveSyncState(&view)
		if last.isCurrent(state) {
			continue
		}

		err = m.syncArchivesOnce(ctx, &view)
		last = archiveSync{state: state}
		if err != nil || view.Run.Status == tracking.Staging { // during staging, look again for the arriving archive
			last.retryAt = time.Now().Add(archivesRetry)
		}
	}
}

// archiveSync describes a past sync of the backend's archives.
type archiveSync struct {
	state   string    // the result of archiveSyncState at that time
	retryAt time.Time // zero unless the sync has to be repeated
}

// isCurrent reports whether the sync was made in state, and is not due to be repeated.
func (s archiveSync) isCurrent(state string) bool {
	retryDue := !s.retryAt.IsZero() && !time.Now().Before(s.retryAt)
	return state == s.state && !retryDue
}

// archiveSyncState returns a text that changes whenever v calls for a new sync of the archives.
func archiveSyncState(v *decide.View) string {
	run := &v.Run
	return fmt.Sprint(run.ID, run.Status, decide.NeededArchives(run), run.Fleet.Halted, v.Leads())
}

// receivedUpload reports whether an archive is being staged that was uploaded to this member.
func (m *Member) receivedUpload(v *decide.View) bool {
	return v.Run.Status == tracking.Staging && v.Uploader() == m.id
}

// syncArchivesOnce does this member's part in keeping the backend's archives up to date, and logs an error. It notifies
// the control loop once the backend has the archive that is being staged.
func (m *Member) syncArchivesOnce(ctx context.Context, v *decide.View) error {
	staging := v.Run.Status == tracking.Staging
	isUploader := m.receivedUpload(v)

	// The leader holds the archive too by the time it is staged, and need not share it a second time.
	existing, err := m.syncArchives(ctx, syncOptions{share: isUploader || !staging, remove: v.Leads()})
	if err != nil && ctx.Err() == nil {
		m.log.Warn("cannot bring the archives of the fleet up to date, retrying", "error", err)
	}

	justShared := isUploader && err == nil
	inBackend := justShared || slices.Contains(existing, v.Run.Archive.Digest)
	if staging && inBackend {
		m.mu.Lock()
		m.shared = v.Run.ID
		m.mu.Unlock()
		m.Record.Wake()
	}
	return err
}

// syncOptions select the changes that syncArchives makes.
type syncOptions struct {
	share  bool // upload the missing archives that this machine has
	remove bool // delete the archives that are not needed
}

// syncArchives compares the backend's archives with those that the run needs, and makes the changes that opt allows. It
// returns the digests that the backend had before.
func (m *Member) syncArchives(ctx context.Context, opt syncOptions) (existing []string, err error) {
	// List before reading the run, so that an archive that is being added never seems unneeded.
	shared := m.backend.Archives()
	for info, err := range shared.List(ctx) {
		if err != nil {
			return nil, err
		}
		existing = append(existing, string(info.Digest))
	}
	run, err := m.Record.Run(ctx)
	if err != nil {
		return nil, err
	}
	needed := slices.Compact(decide.NeededArchives(&run))

	for _, digest := range needed {
		if opt.share && !slices.Contains(existing, digest) {
			err = errors.Join(err, m.share(ctx, archive.Digest(digest)))
		}
	}

	// A fleet is halted after its database has lost commits. A lost run may be repeated, and then needs its archive.
	mayRemove := opt.remove && run.Fleet.Halted == ""
	for _, digest := range existing {
		if mayRemove && !slices.Contains(needed, digest) {
			err = errors.Join(err, shared.Delete(ctx, archive.Digest(digest)))
		}
	}
	return existing, err
}

// share copies the archive d from the local store to the fleet's shared storage, from which other members fetch it. It
// does nothing if this machine lacks the archive.
func (m *Member) share(ctx context.Context, d archive.Digest) error {
	own, size, err := m.Archives.Open(ctx, d)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer own.Close()
	if _, err := m.backend.Archives().Put(ctx, d, own); err != nil {
		return err
	}
	m.log.Info("shared the archive with the fleet", "digest", d, "bytes", size)
	return nil
}

// Supply adds a to the fleet's shared archives, as the archive of the target version or of the version before it.
// Members can then use it to catch up or roll back. by names the operator. a must be verified and in the local store.
// Supply starts no run. The error is an *api.Refusal.
func (m *Member) Supply(ctx context.Context, a runstate.Archive, by string) error {
	// Store the archive first, and only then make the record refer to it in place of any earlier one.
	if err := m.share(ctx, archive.Digest(a.Digest)); err != nil {
		return record.Unavailable(err)
	}

	err := m.Record.Request(ctx, m.ObserveAll, func(v decide.View) (*runstate.Run, error) {
		// A run that has begun during the upload may still be under way, or may have left the fleet with no use for
		// this version. WithStored returns nil in the second case.
		next := v.WithStored(a)
		if next == nil || decide.UnderWay(&v.Run) {
			return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress, Remedy: "look at the status",
				Message: "another run has begun during the upload, so the archive was not stored"}
		}
		next.Add(v.Now, m.id, "member.note", "has stored the archive of "+decide.Title(a)+", received"+decide.By(by))
		return next, nil
	})
	if err != nil {
		return err
	}
	m.NudgeAll()

	// The leader may have removed the archive as unneeded before the record referred to it. If so, store it again.
	if _, err := m.syncArchives(ctx, syncOptions{share: true}); err != nil {
		return record.Unavailable(err)
	}
	return nil
}

// finishStaging marks the run r as staged if the backend has its archive. It is for runs whose members delay fetching
// until their wave. Errors are ignored, because pollDuringWaves calls it again.
func (m *Member) finishStaging(ctx context.Context, r runstate.Run) {
	stored := false
	for info, err := range m.backend.Archives().List(ctx) {
		if err == nil && string(info.Digest) == r.Archive.Digest {
			stored = true
		}
	}
	if !stored {
		return
	}

	defer m.Record.Wake()
	_ = m.Record.Update(ctx, m.Parts.Observe, func(v decide.View) (*runstate.Run, error) {
		if v.Run.ID != r.ID {
			return nil, nil
		}
		return v.StagedInStore(), nil
	})
}
