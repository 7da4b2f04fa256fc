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

// A MemoryConfig sets how a [Memory] treats members whose heartbeats stop.
type MemoryConfig struct {
	// Silence is the time without heartbeats after which a member is unhealthy. The default is 5 seconds.
	Silence time.Duration
	// Evict is the time without heartbeats after which a member and its keys are removed. The default is 5 minutes.
	Evict time.Duration
}

// A Memory is an in-memory fleet backend for tests. Create it with [NewMemory]. It blocks only on channels and runs no
// goroutines, so it works in a testing/synctest bubble if you create it there.
//
// Heartbeats are continuous for as long as a process can reach the backend. As the contract allows, Wait does not
// report the keys that are removed with another member.
type Memory struct {
	config   MemoryConfig
	archives archivetest.Memory

	mu          sync.Mutex // guards what follows, and the fields of every Handle; never held while waiting
	unreachable bool
	changed     chan struct{} // closed when a Wait may have something to return

	settled time.Time // the time of the last call of settle
	joined  []*Handle // the handles whose Join is still active, oldest first
	members map[cluster.MemberID]*member
	leader  cluster.MemberID

	counter  uint64 // counts swaps; a restore does not reset it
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

// Handle returns a new connection to m, which one simulated process uses as its [upgrade.Fleet].
func (m *Memory) Handle() *Handle { return &Handle{m: m} }

// SetAway starts or ends a simulated outage of the backend for all processes. The outage does not count as missed
// heartbeats.
func (m *Memory) SetAway(unreachable bool) { m.change(func() { m.unreachable = unreachable }) }

// lock locks m.mu, and then applies the missed heartbeats and evictions that have become due since the last call.
func (m *Memory) lock() {
	m.mu.Lock()
	m.settle()
}

// change calls f with the lock held, and wakes all waiters. It updates the members before and after f, so that the
// elapsed time counts under the old state and the change takes effect immediately.
func (m *Memory) change(f func()) {
	m.lock()
	defer m.mu.Unlock()
	f()
	m.settle()
	m.wake()
}

// wake unblocks all calls of Wait. m.mu must be held.
func (m *Memory) wake() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// A Handle is one simulated process's connection to a [Memory]. It implements [upgrade.Fleet].
type Handle struct {
	m           *Memory
	unreachable bool

	ctx     context.Context // the context of Join; nil before Join
	id      cluster.MemberID
	keys    []string
	row     *member // the entry that its last heartbeat updated
	rejoins int
}

var _ upgrade.Fleet = (*Handle)(nil)

// SetAway disconnects this process from the backend, or reconnects it. While it is disconnected, its calls fail and it
// misses its heartbeats.
func (h *Handle) SetAway(unreachable bool) { h.m.change(func() { h.unreachable = unreachable }) }

// Record returns the store for the upgrade state that all members share.
func (h *Handle) Record() tracking.Store { return record{h} }

// Archives returns the archive store that all members share.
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

// reach returns an error if ctx is done or the backend is unreachable. what names the operation in that error.
func (h *Handle) reach(ctx context.Context, what string) error {
	return h.do(ctx, what, func() error { return nil })
}
