// Package wait has helpers to sleep, to time out, and to wake a goroutine.
package wait

import (
	"context"
	"fmt"
	"time"
)

// For sleeps for d and returns nil. If ctx is done earlier, it returns the cause at once.
func For(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Routine is the period of the checks that go on for minutes after an upgrade. See [Tick].
const Routine = 2 * time.Second

// Tick is like [For], but sleeps until the clock shows the next multiple of period, which takes at most that long.
// Routine checks use it, so that they all share one wake-up. On an idle server, waking the process costs more than the
// checks do.
func Tick(ctx context.Context, period time.Duration) error { return For(ctx, UntilTick(period)) }

// UntilTick returns how long [Tick] would sleep now.
func UntilTick(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}

// Within returns a context that times out after d, with the cause "no answer within d".
func Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, d, fmt.Errorf("no answer within %v", d))
}

// Signal wakes the goroutine that receives from c, without blocking. With a buffer of one, signals that arrive while
// that goroutine is busy are merged, and none is lost.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
