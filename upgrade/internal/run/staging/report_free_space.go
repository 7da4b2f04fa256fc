package staging

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

const (
	measureMaxAge  = 50 * time.Millisecond  // short, because an operator may just have freed space
	measureTimeout = 200 * time.Millisecond // how long a caller waits, because a disk may hang
)

// A measurement is the free space for a new archive. Concurrent callers share one.
type measurement struct {
	done  chan struct{} // closed once the other fields are set
	space *peerapi.Room
	at    time.Time
}

// FreeSpace returns the space available for a new archive, to be reported to other members. It returns nil if the space
// is unknown or cannot be measured in time.
func (s *Stager) FreeSpace(ctx context.Context) *peerapi.Room {
	if s.c.Machine.Store == "" {
		return nil
	}
	s.mu.Lock()
	if s.space == nil || s.space.expired() {
		s.space = &measurement{done: make(chan struct{})}
		go s.measure(s.space)
	}
	m := s.space
	s.mu.Unlock()
	select {
	case <-m.done:
		return m.space
	case <-time.After(measureTimeout):
	case <-ctx.Done():
	}
	return nil
}

// expired reports whether m has completed and is too old to reuse.
func (m *measurement) expired() bool {
	select {
	case <-m.done:
		return time.Since(m.at) >= measureMaxAge
	default:
		return false
	}
}

// measure stores the space available for a new archive in m, and closes m.done.
func (s *Stager) measure(m *measurement) {
	defer close(m.done)
	reclaimable := int64(0) // a new archive replaces all that is in the store
	for info, err := range s.c.Archives.List(s.c.Life.Serving()) {
		if err != nil {
			break
		}
		reclaimable += info.Size
	}
	free, most, err := s.c.Machine.StoreCapacity(reclaimable)
	m.at = time.Now()
	if err == nil {
		m.space = &peerapi.Room{Free: free, Most: most}
	}
}
