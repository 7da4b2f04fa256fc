// Package wait has a pause that heeds a context, and a timeout that says what it was for.
package wait

import (
	"context"
	"fmt"
	"time"
)

// For returns nil once d is over, or the cause of the end of ctx if that comes first.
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

// Within returns a context that ends after d, with the cause that no answer came.
func Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, d, fmt.Errorf("no answer within %v", d))
}
