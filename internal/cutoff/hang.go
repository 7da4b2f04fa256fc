package cutoff

import (
	"context"
	"time"
)

// stopAfterHang limits the application's Stop hook after requests have hung. It is short, because Stop is probably
// blocked by the same cause as the requests, and no client is served meanwhile.
const stopAfterHang = 5 * time.Second

type hangKey struct{}

// Hang marks ctx as belonging to the automatic rollback of a binary whose requests hang. [ShortAfterHang] then shortens
// the wait for the application's Stop hook.
func Hang(ctx context.Context) context.Context { return context.WithValue(ctx, hangKey{}, true) }

// ShortAfterHang wraps stop so that it is abandoned after a few seconds if its context was marked by [Hang]. It is used
// for applications that have set no StopTimeout.
func ShortAfterHang(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if ctx.Value(hangKey{}) == nil {
			return stop(ctx)
		}
		return Call(ctx, stopAfterHang, stop)
	}
}
