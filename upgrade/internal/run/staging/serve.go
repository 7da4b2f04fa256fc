package staging

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
)

const (
	slotTimeout    = time.Second // how long a request waits for a free slot
	slotRetryAfter = time.Second
)

// Serve opens the archive d for another member, and returns its size. It serves only the archive
// that the record names. The error is a refusal. The caller must close the reader.
func (s *Stager) Serve(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	self := s.c.Self
	run, err := s.c.Record.Run(ctx)
	if err != nil {
		return nil, 0, err
	}
	if run.Archive.Digest == "" || string(d) != run.Archive.Digest {
		return nil, 0, &api.Refusal{Kind: api.NotFound, Reason: reasons.NotOnRecord, Member: self,
			Message: "the record names no such archive", Remedy: "look at the record again"}
	}
	select {
	case s.slots <- struct{}{}:
	case <-time.After(slotTimeout):
		return nil, 0, &api.Refusal{Kind: api.Busy, Reason: reasons.SlotsTaken, Member: self, Until: time.Now().Add(slotRetryAfter),
			Message: fmt.Sprintf("%d members are fetching from %s already", s.c.Slots, self),
			Remedy:  "ask another member, or this one later"}
	case <-ctx.Done():
		return nil, 0, record.Unavailable(context.Cause(ctx))
	}
	free := sync.OnceFunc(func() { <-s.slots })
	r, size, err := s.c.Archives.Open(ctx, d)
	switch {
	case err == nil:
		return &servedArchive{r, s.c.Life.Reader(r), free}, size, nil
	case errors.Is(err, fs.ErrNotExist):
		err = &api.Refusal{Kind: api.NotFound, Reason: reasons.NotHeld, Member: self,
			Message: self + " does not hold the archive", Remedy: "ask another member"}
	default:
		err = &api.Refusal{Kind: api.Unavailable, Reason: reasons.StoreFailed, Member: self, Err: err,
			Message: "the archive cannot be read on " + self, Remedy: "ask another member"}
	}
	free()
	return nil, 0, err
}

// A servedArchive is an archive that another member is fetching. Closing it frees the slot.
type servedArchive struct {
	io.ReadSeekCloser
	bounded  io.Reader // reads the archive, but fails once the server shuts down
	freeSlot func()
}

func (s *servedArchive) Read(p []byte) (int, error) { return s.bounded.Read(p) }

func (s *servedArchive) Close() error {
	defer s.freeSlot()
	return s.ReadSeekCloser.Close()
}
