package record

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
)

// loopTimeout is the limit that WithLoopTimeout puts on each read or write.
const loopTimeout = 10 * time.Second

// WithLoopTimeout wraps store to limit the control loop's reads and writes whenever onTrial reports true. A store may
// block until there is a leader, as raft's does. A binary on trial must not block, because it has to find out whether
// its member was removed or is being rejected.
func WithLoopTimeout(store tracking.Store, onTrial func() bool) tracking.Store {
	return timeoutStore{store, onTrial}
}

// ForLoop marks ctx as belonging to the control loop, so that the limit of WithLoopTimeout applies.
func ForLoop(ctx context.Context) context.Context { return context.WithValue(ctx, loopKey{}, true) }

type loopKey struct{}

type timeoutStore struct {
	tracking.Store
	onTrial func() bool
}

// bound adds loopTimeout to ctx if it belongs to the control loop and the binary is on trial. A blocking store then
// cannot keep the new binary from finding out why it is cut off.
func (s timeoutStore) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Value(loopKey{}) == nil || !s.onTrial() {
		return ctx, func() {}
	}
	return wait.Within(ctx, loopTimeout)
}

// Load reads from the wrapped store, with a time limit if the control loop calls it during a new binary's trial.
func (s timeoutStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	ctx, cancel := s.bound(ctx)
	defer cancel()
	return s.Store.Load(ctx, key)
}

// Swap writes to the wrapped store, with a time limit if the control loop calls it during a new binary's trial.
func (s timeoutStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	ctx, cancel := s.bound(ctx)
	defer cancel()
	return s.Store.Swap(ctx, key, old, value)
}
