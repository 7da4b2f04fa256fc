package enginetest

import (
	"context"
	"sync"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A Trap lets a test act at one state of the run. No member moves on from that state before
// the test has acted, however the goroutines are scheduled.
type Trap struct {
	mu     sync.Mutex
	when   func(runstate.Run) bool // nil unless the trap is set
	act    func()
	acting chan struct{} // is closed when act has returned; nil until a trap has sprung
}

// inLoop is the key of a context value that distinguishes the engine's loop from operator requests.
type inLoop struct{}

// trapped is a store whose swaps spring a trap.
type trapped struct {
	tracking.Store
	trap *Trap
}

func (s trapped) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	t := s.trap
	t.hold(ctx)
	t.mu.Lock() // held during the swap, so that any reader of the new value finds the trap sprung
	rev, err := s.Store.Swap(ctx, key, old, value)
	if err == nil && key == runstate.KeyRun && t.when != nil {
		if r, err := runstate.DecodeRun(value); err == nil && t.when(r) {
			t.when, t.acting = nil, make(chan struct{})
			defer close(t.acting)
			defer t.act()
		}
	}
	t.mu.Unlock()
	return rev, err
}

func (s trapped) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	defer s.trap.hold(ctx)
	return s.Store.Load(ctx, key)
}

// hold blocks a member's loop while the trap's action runs. Requests from the test itself are not blocked.
func (t *Trap) hold(ctx context.Context) {
	t.mu.Lock()
	acting := t.acting
	t.mu.Unlock()
	if acting != nil && ctx.Value(inLoop{}) != nil {
		<-acting
	}
}

// Once calls act the first time that a run satisfying ok is written, before any member proceeds. The test fails if that
// never happens.
func (f *Cluster) Once(ok func(runstate.Run) bool, act func()) {
	f.T.Helper()
	done := make(chan struct{})
	f.trap.mu.Lock()
	f.trap.when, f.trap.act = ok, func() { act(); close(done) }
	f.trap.mu.Unlock()
	f.T.Cleanup(func() {
		select {
		case <-done:
		default:
			f.T.Error("the run never was in that state")
		}
	})
}

// InState returns a condition that is true while the turn of member is in state.
func InState(member string, state tracking.State) func(runstate.Run) bool {
	return func(r runstate.Run) bool {
		t := r.Turn(member)
		return t != nil && t.State == state
	}
}
