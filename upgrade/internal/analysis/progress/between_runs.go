package progress

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// Between runs, a member checks itself only when it is asked for its status or its health. Its peers notice that it
// does not store the log, as on a full disk, but the monitoring of its own machine does not ask them.

// stallTolerance is how long every check must have failed before the member takes itself out of service. A busy
// cluster must not lose all its followers to a burst of writes.
const stallTolerance = 10 * time.Second

// Behind reports whether this member fails to catch up with the log now, although the record is readable. It returns at
// once if the member is up to date, and within a few seconds otherwise.
func (p *Checker) Behind(ctx context.Context) bool {
	if p.lasting.Load() {
		return true
	}
	stall, _ := p.detectStall(ctx)
	return stall != nil && ctx.Err() == nil
}

// StaysBehind reports whether this member has been Behind for some time without a break. It never waits: it returns
// what Run has found, and has that check again.
func (p *Checker) StaysBehind() bool {
	wait.Signal(p.asked)
	return p.lasting.Load()
}

// Run makes the checks for StaysBehind, until ctx is done.
func (p *Checker) Run(ctx context.Context) {
	for {
		select {
		case <-p.asked:
		case <-ctx.Done():
			return
		}

		p.followStall(ctx)
		wait.For(ctx, limits.SyncTimeout)
	}
}

// followStall checks this member until it has caught up, or a check is inconclusive.
func (p *Checker) followStall(ctx context.Context) {
	defer p.lasting.Store(false)

	for began := time.Now(); ctx.Err() == nil; wait.For(ctx, minInterval) {
		stall, _ := p.detectStall(ctx)
		if stall == nil {
			return
		}
		if time.Since(began) >= stallTolerance && !p.lasting.Swap(true) {
			p.c.Log.Warn("this member does not store or apply the log, and fails its health check", "error", stall)
		}
	}
}
