package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
)

const MaxAge = 500 * time.Millisecond // how long the result of the Ready hook is cached

// ErrTimedOut is wrapped by the error for a Ready hook that has not returned in time.
var ErrTimedOut = errors.New("its readiness check has not answered")

// A Config holds the hook and components that a Monitor uses.
type Config struct {
	Ready   func(context.Context) error // the application's hook; nil means always ready
	Cluster cluster.Membership
	Life    *lifecycle.State
}

// A Monitor calls the Ready hook and caches its result. Calls never overlap, even if the hook ignores its context. It
// is safe for concurrent use.
type Monitor struct {
	c         Config
	hook      cutoff.Hook
	startTook atomic.Int64  // a time.Duration
	waived    atomic.Bool   // the run or rolling restart in progress waives readiness
	caughtUp  chan struct{} // closed by MeasureStart

	mu       sync.Mutex
	current  *call // the call in progress, or else the last one; nil before the first
	returned *call // the last one that has returned; nil before that
}

type call struct {
	done chan struct{} // closed once err and at are set
	err  error
	at   time.Time
}

// New returns a Monitor that has not called the hook yet.
func New(c Config) *Monitor { return &Monitor{c: c, caughtUp: make(chan struct{})} }

// Ready returns why the application is not ready; nil if it is.
func (m *Monitor) Ready(ctx context.Context) error { return m.ReadyWithin(ctx, limits.ReadyTimeout) }

// ReadyWithin is like Ready, but waits at most limit. If the hook takes longer, its last result is returned, unless
// that is older than limits.ReadyTimeout.
func (m *Monitor) ReadyWithin(ctx context.Context, limit time.Duration) error {
	return m.ready(ctx, limit, MaxAge)
}

// ReadyAnew is like ReadyWithin, but calls the hook even if there is a recent result.
func (m *Monitor) ReadyAnew(ctx context.Context, limit time.Duration) error {
	return m.ready(ctx, limit, 0)
}

// ready implements ReadyWithin, for results that are cached for maxAge.
func (m *Monitor) ready(ctx context.Context, limit, maxAge time.Duration) error {
	if err := m.c.Life.Running(); err != nil || m.c.Ready == nil {
		return err // nil if the engine is running: without a Ready hook, that is enough to be ready
	}

	call := m.sharedCall(ctx, maxAge)
	select {
	case <-call.done:
		return call.err
	case <-time.After(limit):
		// The hook is slow, so its last result has to do.
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if last := m.returned; last != nil && time.Since(last.at) < limits.ReadyTimeout {
		return last.err
	}
	return fmt.Errorf("%w within %v", ErrTimedOut, limit)
}

// Failing reports whether the application's Ready hook returns an error. It waits only briefly, and a slow hook does
// not count.
func (m *Monitor) Failing(ctx context.Context) bool {
	err := m.ReadyWithin(ctx, MaxAge/2)
	return err != nil && m.c.Life.Running() == nil && !errors.Is(err, ErrTimedOut)
}

// sharedCall returns the call of the Ready hook that is in progress or was completed within maxAge, and otherwise
// starts one.
func (m *Monitor) sharedCall(ctx context.Context, maxAge time.Duration) *call {
	m.mu.Lock()
	defer m.mu.Unlock()

	inProgress := m.current != m.returned
	recent := m.returned != nil && time.Since(m.returned.at) < maxAge
	if inProgress || recent {
		return m.current
	}

	// The call outlives ctx, because other callers share its result.
	m.current = &call{done: make(chan struct{})}
	go m.complete(context.WithoutCancel(ctx), m.current)
	return m.current
}

// complete calls the Ready hook, and stores its result in c.
func (m *Monitor) complete(ctx context.Context, c *call) {
	err := m.hook.Call(ctx, cutoff.Ready, m.c.Ready)

	m.mu.Lock()
	defer m.mu.Unlock()
	c.err = err
	c.at = time.Now()
	m.returned = c
	close(c.done)
}

// Waives reports whether the run r proceeds even if servers are not ready. It does if the operator has skipped that
// check, or if r is a rollback, which may be the fix.
func Waives(r runstate.Run) bool {
	return r.Kind == tracking.KindRollback || slices.Contains(r.Overrides, precheck.ServerReady)
}

// Observe records whether the current run r, or its rolling restart, proceeds even if servers are not ready. Waived
// returns the result.
func (m *Monitor) Observe(r *runstate.Run) {
	inRestart := r.Restart.InProgress() && slices.Contains(r.Restart.Overrides, precheck.ServerReady)
	inRun := r.Status == tracking.Working && Waives(*r)
	m.waived.Store(inRun || inRestart)
}

// Waived reports whether this member should report itself as ready regardless of its hook, because the current run
// waives readiness. A membership that derives health from those reports would otherwise make the run wait.
func (m *Monitor) Waived() bool { return m.c.Life.Running() == nil && m.waived.Load() }
