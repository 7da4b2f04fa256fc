package staging

import (
	"context"
	"errors"
	"io/fs"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A task fetches the archive of a run, or waits for free space, without blocking the control loop.
type task struct {
	run    string
	cancel context.CancelFunc
	done   chan struct{}
}

// startTask calls do in a new goroutine, as the background task for the run r. When do returns, it schedules the
// deletion of unneeded archives and wakes the control loop.
func (s *Stager) startTask(ctx context.Context, r *runstate.Run, do func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	t := &task{run: r.ID, cancel: cancel, done: make(chan struct{})}
	s.mu.Lock()
	s.task = t
	s.mu.Unlock()

	go func() {
		defer close(t.done)
		defer cancel()
		do(ctx)

		s.mu.Lock()
		s.task = nil
		s.sweptFor = "" // the record may no longer reference the fetched archive
		s.mu.Unlock()
		s.c.Record.Wake()
	}()
}

// currentTask returns the background download or wait for free space that is in progress, or nil.
func (s *Stager) currentTask() *task {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.task
}

// CancelObsolete cancels the background download or wait for free space, unless the current run r still needs it.
func (s *Stager) CancelObsolete(r *runstate.Run) {
	current := s.currentTask()
	if current == nil {
		return
	}
	rollbackOver := r.Kind == tracking.KindRollback && r.Status != tracking.Working
	if current.run != r.ID || r.Status == tracking.None || rollbackOver {
		current.cancel()
	}
}

// Close cancels the background task, and waits for it to return.
func (s *Stager) Close() {
	if t := s.currentTask(); t != nil {
		t.cancel()
		<-t.done
	}
}

// beginFetch starts fetching the archive of r in the background.
func (s *Stager) beginFetch(ctx context.Context, r runstate.Run) {
	s.startTask(ctx, &r, func(ctx context.Context) {
		if s.fetch(ctx, r) == nil {
			s.c.Log.Info("fetched the archive", "run", r.ID, "digest", r.Archive.Digest)
		}
	})
}

// fetchForRequest makes one attempt to fetch the archive of r, for an operator's request that needs it now. It acts
// only if fleet members delay fetching until their wave, and this member lacks the archive. The error is an
// *api.Refusal.
func (s *Stager) fetchForRequest(ctx context.Context, r *runstate.Run) error {
	view := decide.View{Fleet: s.c.Shared != nil, Run: *r}
	if !view.FetchesByWave() {
		return nil
	}

	// Fetch nothing unless the archive is missing here, and within this machine's size limit.
	digest := archive.Digest(r.Archive.Digest)
	_, err := s.readHead(ctx, digest)
	missing := errors.Is(err, fs.ErrNotExist)
	if !missing || r.Archive.Size > s.c.Trust.maxArchive() {
		return nil
	}

	writer := s.writerFor(r)
	err = writer.ensureSpace(ctx, nil, r.Archive.Size, 1, digest)
	if err == nil {
		err = writer.copyShared(ctx, r.Archive)
	}
	if err == nil || asNoSpace(err) != nil {
		return err // lack of space is already a refusal
	}
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.HoldersDoNotAnswer, Member: s.c.Self, Err: err,
		Message: s.c.Self + " cannot fetch the archive", Remedy: "try again, or ask the member that received it"}
}

// fetch gets the archive of r from the other members, however long that takes. It returns an error
// only when ctx is done.
func (s *Stager) fetch(ctx context.Context, r runstate.Run) error {
	if s.c.Shared != nil {
		return s.fetchShared(ctx, &r)
	}

	writer := s.writerFor(&r)
	checkSpace := func(size int64) error {
		err := writer.ensureSpace(ctx, nil, size, 1, archive.Digest(r.Archive.Digest))
		if refusal := asNoSpace(err); refusal != nil {
			// This member's report calls a full disk NoSpace. ensureSpace gives the reason for an upload, StoreFull.
			refusal.Reason = reasons.NoSpace
		}
		return err
	}
	fetcher := peer.Fetcher{
		Self:       s.c.Self,
		At:         s.c.StartedAt,
		Peers:      s.c.Peers,
		Record:     s.c.Tracking,
		Cluster:    s.c.Cluster,
		Store:      writer.store(),
		Log:        s.c.Log,
		Explain:    refuseUpload,
		CheckSpace: checkSpace,
	}
	return fetcher.Fetch(ctx, &r, func(reason, text string) {
		if ctx.Err() == nil {
			s.setLack(runstate.Lack{Run: r.ID, Reason: reason, Text: text})
		}
	})
}
