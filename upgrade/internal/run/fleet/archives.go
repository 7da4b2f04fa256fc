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
	var synced string // the state at the last sync
	var retry time.Time
	tick := time.NewTicker(presenceInterval)
	defer tick.Stop()
	for {
		select {
		case <-m.viewChanged:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		v := m.lastView()
		var err error
		v.Members, err = m.Members(ctx)
		if err != nil || v.Self == "" {
			continue
		}
		staging := v.Run.Status == tracking.Staging
		uploads := staging && v.Uploader() == m.id
		state := fmt.Sprint(v.Run.ID, v.Run.Status, decide.NeededArchives(&v.Run), v.Run.Fleet.Halted, v.Leads())
		if !uploads && !v.Leads() || state == synced && (retry.IsZero() || time.Now().Before(retry)) {
			continue
		}
		// The leader holds the archive too by the time it is staged, and need not share it a second time.
		found, err := m.syncArchives(ctx, uploads || !staging, v.Leads())
		if err != nil && ctx.Err() == nil {
			m.log.Warn("cannot bring the archives of the fleet up to date, retrying", "error", err)
		}
		if staging && (err == nil && uploads || slices.Contains(found, v.Run.Archive.Digest)) {
			m.mu.Lock()
			m.shared = v.Run.ID
			m.mu.Unlock()
			m.Record.Wake()
		}
		if synced, retry = state, (time.Time{}); err != nil || staging {
			retry = time.Now().Add(archivesRetry)
		}
	}
}

// syncArchives compares the backend's archives with those that the run needs. If share is set, it uploads the missing
// ones that this machine has. If remove is set, it deletes unneeded ones. It returns the digests that the backend had
// before.
func (m *Member) syncArchives(ctx context.Context, share, remove bool) (existing []string, err error) {
	shared := m.backend.Archives()
	for info, err := range shared.List(ctx) {
		if err != nil {
			return nil, err
		}
		existing = append(existing, string(info.Digest))
	}
	r, err := m.Record.Run(ctx)
	if err != nil {
		return nil, err
	}
	needed := slices.Compact(decide.NeededArchives(&r))
	for _, d := range needed {
		if share && !slices.Contains(existing, d) {
			err = errors.Join(err, m.share(ctx, archive.Digest(d)))
		}
	}
	for _, d := range existing {
		if remove && !slices.Contains(needed, d) && r.Fleet.Halted == "" { // a lost run may be repeated
			err = errors.Join(err, shared.Delete(ctx, archive.Digest(d)))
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
func (m *Member) Supply(ctx context.Context, a tracking.Archive, by string) error {
	// Until the new archive is complete, the run keeps naming the one that it replaces.
	if err := m.share(ctx, archive.Digest(a.Digest)); err != nil {
		return record.Unavailable(err)
	}
	err := m.Record.Request(ctx, m.ObserveAll, func(v decide.View) (*tracking.Run, error) {
		r := v.WithStored(a)
		if r == nil || decide.UnderWay(&v.Run) {
			return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress, Remedy: "look at the status",
				Message: "another run has begun during the upload, so the archive was not stored"}
		}
		r.Add(v.Now, m.id, "member.note", "has stored the archive of "+decide.Title(a)+", received"+decide.By(by))
		return r, nil
	})
	if err != nil {
		return err
	}
	m.NudgeAll()
	if _, err := m.syncArchives(ctx, true, false); err != nil { // the leader may have removed it before the run named it
		return record.Unavailable(err)
	}
	return nil
}

// finishStaging marks the run r as staged if the backend has its archive. It is for runs whose members delay fetching
// until their wave. Errors are ignored, because pollDuringWaves calls it again.
func (m *Member) finishStaging(ctx context.Context, r tracking.Run) {
	stored := false
	for info, err := range m.backend.Archives().List(ctx) {
		stored = stored || err == nil && string(info.Digest) == r.Archive.Digest
	}
	if !stored {
		return
	}
	defer m.Record.Wake()
	_ = m.Record.Update(ctx, m.Parts.Observe, func(v decide.View) (*tracking.Run, error) {
		if v.Run.ID != r.ID {
			return nil, nil
		}
		return v.StagedInStore(), nil
	})
}
