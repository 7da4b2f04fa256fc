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

	freeSlot, err := s.takeSlot(ctx)
	if err != nil {
		return nil, 0, err
	}
	file, size, err := s.c.Archives.Open(ctx, d)
	if err != nil {
		freeSlot()
		if errors.Is(err, fs.ErrNotExist) {
			return nil, 0, &api.Refusal{Kind: api.NotFound, Reason: reasons.NotHeld, Member: self,
				Message: self + " does not hold the archive", Remedy: "ask another member"}
		}
		return nil, 0, &api.Refusal{Kind: api.Unavailable, Reason: reasons.StoreFailed, Member: self, Err: err,
			Message: "the archive cannot be read on " + self, Remedy: "ask another member"}
	}
	return &servedArchive{ReadSeekCloser: file, bounded: s.c.Life.Reader(file), freeSlot: freeSlot}, size, nil
}

// takeSlot waits briefly for one of the slots that limit concurrent downloads. free may be called more than once.
func (s *Stager) takeSlot(ctx context.Context) (free func(), err error) {
	select {
	case s.slots <- struct{}{}:
		return sync.OnceFunc(func() { <-s.slots }), nil
	case <-time.After(slotTimeout):
		return nil, &api.Refusal{Kind: api.Busy, Reason: reasons.SlotsTaken, Member: s.c.Self,
			Until:   time.Now().Add(slotRetryAfter),
			Message: fmt.Sprintf("%d members are fetching from %s already", s.c.Slots, s.c.Self),
			Remedy:  "ask another member, or this one later"}
	case <-ctx.Done():
		return nil, record.Unavailable(context.Cause(ctx))
	}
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
