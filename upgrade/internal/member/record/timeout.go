package record

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
)

// loopTimeout is the time for a call of the store that WithLoopTimeout bounds.
const loopTimeout = 10 * time.Second

// WithLoopTimeout returns store with a timeout on the loop's reads and writes, whenever onTrial
// reports true. A store may block until there is a leader, as raft's does. The loop of a binary on
// trial has to go on then, to find out whether its member was removed or is shut out.
func WithLoopTimeout(store tracking.Store, onTrial func() bool) tracking.Store {
	return timeoutStore{store, onTrial}
}

// ForLoop marks ctx as that of the loop, and not of a request.
func ForLoop(ctx context.Context) context.Context { return context.WithValue(ctx, loopKey{}, true) }

type loopKey struct{}

type timeoutStore struct {
	tracking.Store
	onTrial func() bool
}

func (s timeoutStore) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Value(loopKey{}) == nil || !s.onTrial() {
		return ctx, func() {}
	}
	return wait.Within(ctx, loopTimeout)
}

func (s timeoutStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	ctx, cancel := s.bound(ctx)
	defer cancel()
	return s.Store.Load(ctx, key)
}

func (s timeoutStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	ctx, cancel := s.bound(ctx)
	defer cancel()
	return s.Store.Swap(ctx, key, old, value)
}
