package cutoff

import (
	"context"
)

type hangKey struct{}

// Hang marks ctx as belonging to the rollback of a binary whose requests hang. A drain then waits only briefly, and
// [ShortAfterHang] shortens the wait for the application's Stop hook.
func Hang(ctx context.Context) context.Context { return context.WithValue(ctx, hangKey{}, true) }

// AfterHang reports whether ctx was marked by [Hang].
func AfterHang(ctx context.Context) bool { return ctx.Value(hangKey{}) != nil }

// ShortAfterHang wraps stop so that it is abandoned after a few seconds if its context was marked by [Hang]. Stop is
// then probably blocked by the same cause as the requests, and no client is served meanwhile. It is used for
// applications that have set no StopTimeout.
func ShortAfterHang(stop func(context.Context) error) func(context.Context) error {
	var hook Hook
	return func(ctx context.Context) error {
		if AfterHang(ctx) {
			return hook.Call(ctx, StopAfterHang, stop)
		}
		return hook.call(ctx, rule{name: "Stop hook", limit: unlimited}, stop) // the caller has set the usual limit
	}
}
