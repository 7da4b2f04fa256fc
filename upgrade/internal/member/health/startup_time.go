package health

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// MeasureStart waits until this process has caught up with its cluster and is first healthy, or ctx is done, and stores
// how long that took. begin is when the process started. If begin is zero, nothing is measured. Call it once.
func (m *Monitor) MeasureStart(ctx context.Context, begin time.Time) {
	for attempt := 0; !m.catchUp(ctx); attempt++ {
		if wait.For(ctx, backoff.Delay(attempt, 50*time.Millisecond, time.Second)) != nil {
			return
		}
	}
	close(m.caughtUp)

	if begin.IsZero() {
		return
	}

	for ctx.Err() == nil {
		if m.healthy(ctx) {
			took := max(time.Since(begin), time.Millisecond) // 0 would mean unknown
			m.startTook.Store(int64(took))
			return
		}

		// The longer the start takes, the less often it is polled.
		interval := max(time.Since(begin)/10, 50*time.Millisecond)
		wait.For(ctx, min(interval, limits.ReadyTimeout))
	}
}

// catchUp reports whether this member has reached the state of the leader. If the leader cannot be asked for that
// state, the end of the replay has to suffice.
func (m *Monitor) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, limits.ReadyTimeout)
	defer cancel()

	err := m.c.Cluster.Sync(ctx)
	if errors.Is(err, errors.ErrUnsupported) {
		return !replica.Advancing()
	}
	return err == nil
}

// CaughtUp reports whether this process has caught up with its cluster at least once. It waits for that at most limit.
func (m *Monitor) CaughtUp(ctx context.Context, limit time.Duration) bool {
	select {
	case <-m.caughtUp:
		return true
	default:
	}
	select {
	case <-m.caughtUp:
		return true
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return false
}

// StartTook returns how long this process took to become healthy, or 0 if that is not known yet. The next binary's time
// limit is a multiple of it.
func (m *Monitor) StartTook() time.Duration { return time.Duration(m.startTook.Load()) }

// healthy reports whether this member has caught up with the cluster and is ready, as is required of a binary on trial.
func (m *Monitor) healthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, limits.ReadyTimeout)
	defer cancel()
	return m.c.Cluster.Sync(ctx) == nil && m.Ready(ctx) == nil
}
