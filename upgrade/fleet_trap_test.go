package upgrade

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
)

// A trap lets a test act at one state of the run. No member moves on from that state before
// the test has acted, however the goroutines are scheduled.
type trap struct {
	mu     sync.Mutex
	when   func(tracking.Run) bool // nil unless the trap is set
	act    func()
	acting chan struct{} // is closed when act has returned; nil until a trap has sprung
}

// inLoop is the key of a value that the context of Run has, and that of an operator lacks.
type inLoop struct{}

// trapped is a store whose swaps spring a trap.
type trapped struct {
	tracking.Store
	trap *trap
}

func (s trapped) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	t := s.trap
	t.hold(ctx)
	t.mu.Lock() // over the swap too: whoever reads its value finds the trap sprung
	rev, err := s.Store.Swap(ctx, key, old, value)
	if err == nil && key == tracking.KeyRun && t.when != nil {
		if r, err := tracking.DecodeRun(value); err == nil && t.when(r) {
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

// hold keeps the loop of a member waiting while the test acts. What the test itself asks of a
// member goes through.
func (t *trap) hold(ctx context.Context) {
	t.mu.Lock()
	acting := t.acting
	t.mu.Unlock()
	if acting != nil && ctx.Value(inLoop{}) != nil {
		<-acting
	}
}

// once calls act when the run is as ok says, in the middle of the step that made it so.
func (f *fleet) once(ok func(tracking.Run) bool, act func()) {
	f.t.Helper()
	done := make(chan struct{})
	f.trap.mu.Lock()
	f.trap.when, f.trap.act = ok, func() { act(); close(done) }
	f.trap.mu.Unlock()
	f.t.Cleanup(func() {
		select {
		case <-done:
		default:
			f.t.Error("the run never was in that state")
		}
	})
}

func inState(member string, state tracking.State) func(tracking.Run) bool {
	return func(r tracking.Run) bool {
		t := r.Turn(member)
		return t != nil && t.State == state
	}
}

// However slow the test is, the member that was permitted to restart has not done so yet.
func TestTrapHoldsTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "m1", "m2", "m3")
		f.once(inState("m2", tracking.Restarting), func() {
			synctest.Wait() // everybody has gone as far as it can
			if got := f.versions(); got != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
				t.Error(got)
			}
		})
		f.start("m1", StartOptions{})
		if r := f.ends(); r.Status != tracking.Finished {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}
