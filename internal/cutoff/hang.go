package cutoff

import (
	"context"
	"time"
)

// stopAfterHang limits the application's Stop hook after requests have hung. It is short, because Stop is probably
// blocked by the same cause as the requests, and no client is served meanwhile.
const stopAfterHang = 5 * time.Second

type hangKey struct{}

// Hang marks ctx as belonging to the rollback of a binary whose requests hang. A drain then waits only briefly, and
// [ShortAfterHang] shortens the wait for the application's Stop hook.
func Hang(ctx context.Context) context.Context { return context.WithValue(ctx, hangKey{}, true) }

// AfterHang reports whether ctx was marked by [Hang].
func AfterHang(ctx context.Context) bool { return ctx.Value(hangKey{}) != nil }

// ShortAfterHang wraps stop so that it is abandoned after a few seconds if its context was marked by [Hang]. It is used
// for applications that have set no StopTimeout.
func ShortAfterHang(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if !AfterHang(ctx) {
			return stop(ctx)
		}
		return Call(ctx, stopAfterHang, stop)
	}
}
