package health

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// MeasureStart waits until this process is first healthy, or ctx is done, and stores the time since begin, the start of
// the process. It does nothing if begin is zero.
func (m *Monitor) MeasureStart(ctx context.Context, begin time.Time) {
	for !begin.IsZero() && ctx.Err() == nil {
		if m.healthy(ctx) {
			m.startTook.Store(int64(max(time.Since(begin), time.Millisecond)))
			return
		}
		wait.For(ctx, min(max(time.Since(begin)/10, 50*time.Millisecond), Timeout))
	}
}

// StartTook returns how long this process took to become healthy, or 0 if that is not known yet. The next binary's time
// limit is a multiple of it.
func (m *Monitor) StartTook() time.Duration { return time.Duration(m.startTook.Load()) }

// healthy reports whether this member has caught up with the cluster and is ready, as is required of a binary on trial.
func (m *Monitor) healthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return m.c.Cluster.Sync(ctx) == nil && m.Ready(ctx) == nil
}
