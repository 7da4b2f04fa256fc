package trackingtest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A sequence is a naive Store on a database. A swap takes the next number of a sequence under a per-key lock, and
// becomes visible at its commit. Wait uses the highest visible number. It is correct only while swaps do not overlap.
type sequence struct {
	mu    sync.Mutex // never held while waiting
	next  uint64
	shows uint64
	rows  map[string]value
	locks map[string]chan struct{}
}

func newSequence() *sequence {
	return &sequence{rows: map[string]value{}, locks: map[string]chan struct{}{}}
}

func (s *sequence) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if ctx.Err() != nil {
		return nil, "", context.Cause(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v, found := s.rows[key]
	if !found {
		return nil, "", tracking.Check(key, nil)
	}
	return slices.Clone(v.data), revision(v.rev), nil
}

func (s *sequence) Swap(ctx context.Context, key string, old tracking.Revision, data []byte) (tracking.Revision, error) {
	if err := tracking.Check(key, data); err != nil {
		return "", err
	}
	s.mu.Lock()
	lock := s.locks[key]
	if lock == nil {
		lock = make(chan struct{}, 1)
		s.locks[key] = lock
	}
	s.mu.Unlock()
	lock <- struct{}{}
	defer func() { <-lock }()
	if _, rev, err := s.Load(ctx, key); err != nil {
		return "", err
	} else if rev != old {
		return "", fmt.Errorf("swap %s: %w", key, tracking.ErrConflict)
	}
	data = append([]byte{}, data...)
	s.mu.Lock()
	s.next++
	rev := s.next
	s.mu.Unlock()
	time.Sleep(time.Duration(len(data)) * time.Microsecond) // larger values take longer to commit
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rows[key], s.shows = value{rev, data}, max(s.shows, rev)
	return revision(rev), nil
}

func (s *sequence) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	for {
		s.mu.Lock()
		now := revision(s.shows)
		s.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return nil, "", context.Cause(ctx)
		case now != since:
			return nil, now, nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Millisecond):
		}
	}
}
