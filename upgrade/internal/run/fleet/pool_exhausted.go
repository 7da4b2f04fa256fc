package fleet

import (
	"context"
	"errors"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
)

// episodeGap is the time without a poolError that ends an episode. A pool at its limit fails only some calls.
const episodeGap = time.Minute

// A poolError is the error of a backend that got no connection, because the application holds them all.
type poolError interface {
	error
	PoolExhausted()
}

// checkPoolError triggers a notification if err, an error of the fleet's database, means that the application has
// exhausted the connection pool. It does not block.
func (m *Member) checkPoolError(err error) {
	if exhausted, ok := errors.AsType[poolError](err); ok {
		select {
		case m.poolErrors <- exhausted:
		default:
		}
	}
}

// alarmOnPool notifies the application when its database connection pool is exhausted, which keeps this member out of
// upgrades. Errors less than episodeGap apart cause only one notification. It runs until ctx is done.
func (m *Member) alarmOnPool(ctx context.Context) {
	var lastError time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case err := <-m.poolErrors:
			if time.Since(lastError) >= episodeGap {
				m.notifyPoolExhausted(ctx, err)
			}
			lastError = time.Now()
		}
	}
}

// notifyPoolExhausted notifies the application of the pool's error, and retries until ctx is done.
func (m *Member) notifyPoolExhausted(ctx context.Context, err error) {
	notice := api.Notice{
		ID:      events.NoticeID(m.id, reasons.PoolExhausted, time.Now().String()),
		Type:    "fleet.pool_exhausted",
		Version: m.started.Identity.Version,
		Reason:  reasons.PoolExhausted,
		Text:    m.id + " cannot take part in upgrades or rollbacks: " + err.Error(),
	}
	for ctx.Err() == nil && !m.Notices.Send(ctx, notice) {
		wait.For(ctx, time.Second) // Send has its own backoff
	}
}
