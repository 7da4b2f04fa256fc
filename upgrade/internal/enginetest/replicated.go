package enginetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// An App is the behaviour of the application in a Replicated cluster. Every field may be zero. The functions are called
// one at a time.
type App struct {
	Edit func(*upgrade.Config)

	// Request is a client's request to a member, four times a second. Without it there are no clients.
	Request func(r *Replica) (sent bool, err error)
	// Apply returns what the entry at index adds to the state; nil adds the index.
	Apply func(r *Replica, index uint64) (uint64, error)
	// Fatal reports whether the process crashes in Apply at the entry with that index.
	Fatal func(r *Replica, index uint64) bool
	// Persist makes the cluster one that takes snapshots on request, and in Stop. It is called for each snapshot, and may
	// set Replica.Crash or Replica.Slow. errors.ErrUnsupported stands for a refusal by the method Snapshot.
	Persist func(r *Replica) error
	// Tick is called for each process four times a second.
	Tick func(r *Replica)

	Entries time.Duration           // between two log entries; a quarter of a second if zero
	Scheme  func(r *Replica) string // names the checksum scheme; nil for no checksum
	OnDisk  bool                    // the state outlives the process, and is not rebuilt from the log
	InField bool                    // the result of Apply is a struct, which has the error in a field
	FromLog bool                    // no snapshot is ever due, so every start replays the whole log

	// Hook makes the cluster one of another consensus library, whose membership offers no observer. It returns
	// Config.Checksum for a process, given a correct one. Such a cluster takes no snapshots.
	Hook func(r *Replica, correct ChecksumFunc) ChecksumFunc

	// Latency delays the result of each write to the record, so that other members act on every value written.
	Latency func(r *Replica) time.Duration
}

// A ChecksumFunc is upgrade.Config.Checksum.
type ChecksumFunc = func(context.Context, tracking.Revision) (string, []byte, error)

// A Replica is one process of a Replicated cluster.
type Replica struct {
	Member  string
	Version string
	New     bool // it runs another version than 1.0.0
	Born    time.Time
	Leads   bool

	Stalled bool // it applies nothing, and its store reports no change
	Wedged  bool // it cannot transfer leadership
	Crash   bool // it is killed at once
	Slow    bool // a requested snapshot takes ten minutes

	observer *replica.Observer
	meter    *traffic.Meter
	fatal    bool              // App.Fatal has stopped it
	marked   map[string]uint64 // the state at each marker
	state
}

// RestoreSnapshot makes r forget its results, as if it had got its present state from a snapshot.
func (r *Replica) RestoreSnapshot() {
	_ = r.observer.Restore(nil, func(io.ReadCloser) error { return nil })
}

type state struct{ applied, sum uint64 }

// A Replicated is a Cluster whose members apply a common log, and take a snapshot every second if they may.
type Replicated struct {
	*Cluster
	app App

	mu        sync.Mutex
	log       []string // "" for an entry of the application, or else a marker
	markers   map[tracking.Revision]string
	replicas  map[string]*Replica
	snapshots map[string]state
	leaders   []string
}

// NewReplicated starts voters of version 1.0.0 that have run for a minute; m1 leads. It needs a bubble.
func NewReplicated(t *testing.T, app App, ids ...string) *Replicated {
	c := &Replicated{app: app, replicas: map[string]*Replica{}, snapshots: map[string]state{}, leaders: ids[:1:1]}
	c.markers = map[tracking.Revision]string{}
	c.Cluster = NewClusterWith(t, c.boot, ids...)
	c.wg.Go(c.serve)
	c.After(time.Minute)
	return c
}

// After advances the fake clock by d, and waits until all goroutines are blocked.
func (c *Replicated) After(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// With calls f for the present process of a member.
func (c *Replicated) With(member string, f func(*Replica)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.replicas[member])
}

// Leaders returns the members that have led, in their order.
func (c *Replicated) Leaders() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(c.leaders, " ")
}

// Wrong returns the members whose state is not the sum of the indexes that they have applied.
func (c *Replicated) Wrong(ids ...string) (wrong []string) {
	for _, id := range ids {
		c.With(id, func(r *Replica) {
			var sum uint64
			for i, marker := range c.log[:r.applied] {
				if marker == "" {
					sum += uint64(i + 1)
				}
			}
			if sum != r.sum {
				wrong = append(wrong, id)
			}
		})
	}
	return wrong
}

// boot creates the Replica of a starting process, connects it to config, and restores its state from the snapshot and
// the log.
func (c *Replicated) boot(config *upgrade.Config) {
	r := &Replica{
		Member: string(config.Cluster.Self()), New: config.Started.Identity.Version != "1.0.0", Born: time.Now(),
		Version: config.Started.Identity.Version, meter: traffic.New(), marked: map[string]uint64{},
	}
	var machine any
	if c.app.Scheme != nil {
		machine = checksummer{r, c.app.Scheme}
	}
	r.observer = replica.New(machine, !c.app.OnDisk)
	config.Restart.Traffic, config.MemberTimeout = r.meter, 0
	config.Cluster, config.Tracking = replicaMember{config.Cluster, c, r}, replicaStore{config.Tracking, c, r}
	if c.app.Hook != nil {
		config.Cluster = struct{ cluster.Membership }{config.Cluster}
		config.Checksum = c.app.Hook(r, func(_ context.Context, at tracking.Revision) (string, []byte, error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			sum, ok := r.marked[c.markers[at]]
			if !ok {
				return "", nil, fmt.Errorf("revision %s is not applied", at)
			}
			return "sum", fmt.Append(nil, sum), nil
		})
	}
	if c.app.Persist != nil {
		r.observer.Take = func() error { return c.requestSnapshot(r) }
		r.observer.HasSnapshot = func() bool { return true }
		config.Stop = func(context.Context) error {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.snapshot(r)
		}
	}
	if c.app.Edit != nil {
		c.app.Edit(config)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r.state = c.snapshots[r.Member]
	if c.app.OnDisk && c.replicas[r.Member] != nil {
		r.state = c.replicas[r.Member].state
	}
	if c.app.FromLog {
		r.observer.Replays(uint64(len(c.log)))
	}
	c.replicas[r.Member] = r
	c.catchUp(r)
}

// catchUp applies the rest of the log. c.mu is held.
func (c *Replicated) catchUp(r *Replica) {
	for ; r.applied < uint64(len(c.log)) && !r.Stalled; r.applied++ {
		index := r.applied + 1
		if marker := c.log[r.applied]; marker != "" {
			r.observer.Marked([]byte(marker))
			r.marked[marker] = r.sum
			continue
		}
		if c.app.Fatal != nil && c.app.Fatal(r, index) {
			r.fatal, r.Stalled = true, true
			return
		}
		n, err := index, error(nil)
		if c.app.Apply != nil {
			n, err = c.app.Apply(r, index)
		}
		if c.app.InField {
			r.observer.Applied(index, struct{ Err error }{Err: err})
		} else {
			r.observer.Applied(index, err)
		}
		if err == nil {
			r.sum += n
		}
	}
}

// serve drives the simulation: four times a second, it appends a log entry if one is due, and steps each live replica.
func (c *Replicated) serve() {
	const tick = 250 * time.Millisecond
	for n := 1; wait.For(c.Ctx, tick) == nil; n++ {
		leader := c.Leader()
		c.mu.Lock()
		if leader != "" && leader != c.leaders[len(c.leaders)-1] {
			c.leaders = append(c.leaders, leader)
		}
		if n%max(1, int(c.app.Entries/tick)) == 0 {
			c.log = append(c.log, "")
		}
		for id, r := range c.replicas {
			if p := c.At(id); p != nil && p.Ctx.Err() == nil {
				r.Leads = id == leader
				c.step(r, p, n%4 == 0)
			}
		}
		c.mu.Unlock()
	}
}

// step advances one replica by a tick: it applies the log, takes a snapshot if requested and permitted, and sends
// client requests.
func (c *Replicated) step(r *Replica, p *Proc, snapshot bool) {
	if c.app.Tick != nil {
		c.app.Tick(r)
	}
	if r.fatal {
		r.observer.Applying(true)
	}
	if r.Crash || r.fatal {
		p.Kill(ErrKilled)
		return
	}
	c.catchUp(r)
	if snapshot && !r.Stalled && c.app.Hook == nil && !c.app.FromLog {
		_ = c.snapshot(r)
	}
	for i := 0; i < 5 && c.app.Request != nil; i++ {
		if sent, err := c.app.Request(r); sent {
			r.meter.Request("write")(err)
		}
	}
}

// snapshot takes a snapshot of r, unless it is refused or fails. c.mu is held.
func (c *Replicated) snapshot(r *Replica) (err error) {
	if err = r.observer.Snapshotting(); err != nil {
		return err
	}
	if c.app.Persist != nil {
		err = c.app.Persist(r)
	}
	if r.Crash || errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if err == nil {
		c.snapshots[r.Member] = r.state
	}
	return r.observer.Persisted(err)
}

// requestSnapshot is replica.Observer.Take.
func (c *Replicated) requestSnapshot(r *Replica) error {
	c.mu.Lock()
	err := c.snapshot(r)
	crash, slow := r.Crash, r.Slow
	c.mu.Unlock()
	if crash || slow && wait.For(c.Ctx, 10*time.Minute) != nil {
		runtime.Goexit() // a dead process does nothing more
	}
	return err
}

func (c *Replicated) stalled(r *Replica) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return r.Stalled
}

// awaitProgress returns once r is not stalled.
func (c *Replicated) awaitProgress(ctx context.Context, r *Replica) error {
	for c.stalled(r) {
		if err := wait.For(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

type checksummer struct {
	r      *Replica
	scheme func(*Replica) string
}

func (c checksummer) Checksum() (string, []byte, error) {
	scheme := c.scheme(c.r)
	return scheme, fmt.Append(nil, scheme, c.r.sum), nil
}

type replicaMember struct {
	cluster.Membership
	c *Replicated
	r *Replica
}

func (m replicaMember) Replica() *replica.Observer { return m.r.observer }

func (m replicaMember) Sync(ctx context.Context) error {
	if err := m.c.awaitProgress(ctx, m.r); err != nil {
		return err
	}
	if m.c.app.Hook != nil {
		m.c.mu.Lock()
		m.c.catchUp(m.r)
		m.c.mu.Unlock()
	}
	return m.Membership.Sync(ctx)
}

func (m replicaMember) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	m.c.mu.Lock()
	wedged := m.r.Wedged
	m.c.mu.Unlock()
	if wedged {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	return m.Membership.TransferLeadership(ctx, to)
}

type replicaStore struct {
	tracking.Store
	c *Replicated
	r *Replica
}

func (s replicaStore) Swap(ctx context.Context, key string, old tracking.Revision,
	value []byte) (tracking.Revision, error) {
	rev, err := s.Store.Swap(ctx, key, old, value)
	s.c.mu.Lock()
	if err == nil && key == "checksum" {
		s.c.log = append(s.c.log, string(value))
		s.c.markers[rev] = string(value)
	}
	var latency time.Duration
	if s.c.app.Latency != nil {
		latency = s.c.app.Latency(s.r)
	}
	s.c.mu.Unlock()
	if latency > 0 {
		_ = wait.For(ctx, latency)
	}
	return rev, err
}

func (s replicaStore) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	keys, now, err := s.Store.Wait(ctx, since)
	if err == nil && since != "" {
		err = s.c.awaitProgress(ctx, s.r)
	}
	return keys, now, err
}
