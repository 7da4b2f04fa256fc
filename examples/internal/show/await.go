package show

import (
	"context"
	"fmt"
	"time"
)

// Await calls done at every interval until it returns nil. After limit it returns the last error.
func Await(ctx context.Context, limit, interval time.Duration, done func() error) error {
	for end := time.Now().Add(limit); ; {
		err := done()
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("after %v: %w", limit, err)
		}

		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(interval):
		}
	}
}
