package fleettest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// MemoryConfig says how a Memory treats members that fall silent. Both times count from the last heartbeat.
type MemoryConfig struct {
	Silence time.Duration // after which a member is not healthy; 5 seconds if 0
	Evict   time.Duration // after which it is removed with its keys; 5 minutes if 0
}

// A Memory is the backend of a fleet in memory, for tests. It waits on channels only and keeps no goroutine, so that
// time passes in a testing/synctest bubble; make it inside the bubble. Make one with NewMemory.
//
// Heartbeats arrive without a pause for as long as a process can send them. Wait does not tell others of keys that
// are removed with a member, as the contract allows.
type Memory struct {
	config   MemoryConfig
	archives archivetest.Memory

	mu          sync.Mutex // guards what follows, and the fields of every Handle; never held while waiting
	unreachable bool
	changed     chan struct{} // closed when a Wait may have something to return

	settled time.Time // up to when silence has been counted
	joined  []*Handle // whose Join has not ended, oldest first
	members map[cluster.MemberID]*member
	leader  cluster.MemberID

	counter  uint64 // of swaps; never taken back
	restores int
	values   map[string]value
}

// NewMemory returns a fleet without members, whose record and archives are empty.
func NewMemory(c MemoryConfig) *Memory {
	c.Silence, c.Evict = cmp.Or(c.Silence, 5*time.Second), cmp.Or(c.Evict, 5*time.Minute)
	return &Memory{
		config:  c,
		changed: make(chan struct{}),
		settled: time.Now(),
		members: map[cluster.MemberID]*member{},
		values:  map[string]value{},
	}
}

// Handle returns the Fleet of one more process.
func (m *Memory) Handle() *Handle { return &Handle{m: m} }

// SetAway takes the backend down for all, or brings it back. The time between is no silence.
func (m *Memory) SetAway(unreachable bool) { m.change(func() { m.unreachable = unreachable }) }

// lock takes the lock, and brings the members up to date.
func (m *Memory) lock() {
	m.mu.Lock()
	m.settle()
}

// change calls f between two looks at the members: the time so far counts as things were, and what f has done
// takes effect at once.
func (m *Memory) change(f func()) {
	m.lock()
	defer m.mu.Unlock()
	f()
	m.settle()
	m.wake()
}

func (m *Memory) wake() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// A Handle is the upgrade.Fleet of one process.
type Handle struct {
	m           *Memory
	unreachable bool

	ctx     context.Context // of Join, nil before
	id      cluster.MemberID
	keys    []string
	row     *member // as which it has last sent a heartbeat
	rejoins int
}

var _ upgrade.Fleet = (*Handle)(nil)

// SetAway cuts this process off from the backend, or ends that. Meanwhile its calls fail and it is silent.
func (h *Handle) SetAway(unreachable bool) { h.m.change(func() { h.unreachable = unreachable }) }

// Record implements upgrade.Fleet.
func (h *Handle) Record() tracking.Store { return record{h} }

// Archives implements upgrade.Fleet.
func (h *Handle) Archives() archive.Store { return archives{h} }

var errUnreachable = errors.New("the backend is away")

// do calls f with the lock, unless ctx is done or the backend cannot be reached.
func (h *Handle) do(ctx context.Context, what string, f func() error) error {
	h.m.lock()
	defer h.m.mu.Unlock()
	var err error
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case h.unreachable || h.m.unreachable:
		err = errUnreachable
	default:
		err = f()
	}
	if err != nil {
		return fmt.Errorf("fleettest: %s: %w", what, err)
	}
	return nil
}

// reach returns nil if a call can be made.
func (h *Handle) reach(ctx context.Context, what string) error {
	return h.do(ctx, what, func() error { return nil })
}
