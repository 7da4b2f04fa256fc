package health

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// MeasureStart returns once this process is healthy for the first time, or when ctx is done. begin
// is when the process started; if that is zero, nothing is measured.
func (m *Monitor) MeasureStart(ctx context.Context, begin time.Time) {
	for !begin.IsZero() && ctx.Err() == nil {
		if m.healthy(ctx) {
			m.startTook.Store(int64(max(time.Since(begin), time.Millisecond)))
			return
		}
		wait.For(ctx, min(max(time.Since(begin)/10, 50*time.Millisecond), Timeout))
	}
}

// StartTook returns what MeasureStart has found; 0 before. The next binary gets a multiple of it.
func (m *Monitor) StartTook() time.Duration { return time.Duration(m.startTook.Load()) }

// healthy asks what is asked of a binary on trial: that it has caught up, and is ready.
func (m *Monitor) healthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return m.c.Cluster.Sync(ctx) == nil && m.Ready(ctx) == nil
}
