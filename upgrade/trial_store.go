package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
)

// trialCallTime bounds a call of Run on the record while the program is on trial.
const trialCallTime = 10 * time.Second

// A trialStore is the record, on which Run does not wait for ever while the program is on
// trial. A store may block until there is a leader, as raft's does. Run has to go on then,
// to find out whether this member was removed or is shut out.
type trialStore struct {
	tracking.Store
	started *guard.Started
}

// ofRun is the key of a value that the context of Run has, and that of a request lacks.
type ofRun struct{}

func (s trialStore) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Value(ofRun{}) == nil || !s.started.OnTrial() {
		return ctx, func() {}
	}
	return wait.Within(ctx, trialCallTime)
}

func (s trialStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	ctx, cancel := s.bound(ctx)
	defer cancel()
	return s.Store.Load(ctx, key)
}

func (s trialStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	ctx, cancel := s.bound(ctx)
	defer cancel()
	return s.Store.Swap(ctx, key, old, value)
}
