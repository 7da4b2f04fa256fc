package oldproc

import (
	"bytes"
	"context"
	"errors"
	"io/fs"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Fence wraps store to refuse writes once this process has started a successor. If the record is a file, it is closed
// at that point, and reads return its last content, so that operators get a status while the successor starts.
func (s *Self) Fence(store tracking.Store) tracking.Store { return fence{store, s} }

type fence struct {
	tracking.Store
	self *Self
}

// A snapshot is the content of the record file when it was closed.
type snapshot struct {
	position  tracking.Revision
	values    map[string][]byte
	revisions map[string]tracking.Revision
}

// closeFile closes the record file, if there is one, so that the successor can open it. It first takes a snapshot for
// later reads.
func (s *Self) closeFile(ctx context.Context) error {
	if s.File == nil {
		return nil
	}
	// The record has a run, so this does not wait. It fails if the application's Release has closed the file.
	if keys, position, err := s.File.Wait(ctx, "0"); err == nil {
		last := &snapshot{position, map[string][]byte{}, map[string]tracking.Revision{}}
		for _, key := range keys {
			last.values[key], last.revisions[key], _ = s.File.Load(ctx, key) // from memory
		}
		s.last.Store(last)
	}
	return s.File.Close()
}

// fallback returns the last content of the record file if err means that the file was closed for the successor process,
// so that reads can still be answered. Otherwise it returns nil.
func (f fence) fallback(err error) *snapshot {
	if !errors.Is(err, fs.ErrClosed) {
		return nil
	}
	return f.self.last.Load()
}

// Swap writes to the wrapped store. It refuses during a hand-over, because the new process then owns the record.
func (f fence) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if f.self.fenced.Load() {
		return "", &api.Refusal{Kind: api.Unavailable, Reason: reasons.ServerEnds,
			Message: "this process is handing over to a new one", Remedy: "try again once that serves, or has failed"}
	}
	return f.Store.Swap(ctx, key, old, value)
}

// Load reads from the wrapped store. If the record file was closed for the new process of a hand-over, Load returns the
// value that key had then.
func (f fence) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	value, rev, err := f.Store.Load(ctx, key)
	if last := f.fallback(err); last != nil {
		return bytes.Clone(last.values[key]), last.revisions[key], nil
	}
	return value, rev, err
}

// Wait waits for a change of the wrapped store. While the record file is closed for the new process of a hand-over,
// Wait returns only if the caller has not seen its last state, and otherwise polls until the file is reopened or ctx is
// done.
func (f fence) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	for {
		keys, position, err := f.Store.Wait(ctx, since)
		switch last := f.fallback(err); {
		case last == nil:
			return keys, position, err
		case since != last.position:
			return nil, last.position, nil
		}
		_ = wait.For(ctx, watchInterval) // the next call returns its error
	}
}
