package cutoff

import (
	"context"
	"time"
)

// stopAfterHang is short, because Stop probably waits for whatever the requests wait for, and all clients wait with it.
const stopAfterHang = 5 * time.Second

type hangKey struct{}

// Hang marks ctx as that of the automatic rollback of a binary whose requests hang.
func Hang(ctx context.Context) context.Context { return context.WithValue(ctx, hangKey{}, true) }

// ShortAfterHang returns stop with a short limit for contexts that have that mark. It is for applications that have set
// no StopTimeout.
func ShortAfterHang(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if ctx.Value(hangKey{}) == nil {
			return stop(ctx)
		}
		return Call(ctx, stopAfterHang, stop)
	}
}
