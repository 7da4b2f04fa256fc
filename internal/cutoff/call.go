package cutoff

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// Grace is how long a call may still take after its deadline.
const Grace = time.Second

// ErrAbandoned is wrapped by the error of a call that is still running.
var ErrAbandoned = errors.New("the call was abandoned")

// Call calls f with a context that ends after limit, and returns its error. If f has not returned Grace after limit,
// Call returns without it, so f must not write variables that the caller then reads. Cancelling ctx does not shorten
// that wait: f may be closing data. A panic in f reaches the caller, unless the call was abandoned.
func Call(ctx context.Context, limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := wait.Within(ctx, limit)
	defer cancel()
	done := make(chan struct{})
	panicked := ""
	err := errors.New("the call exited its goroutine")
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				panicked = fmt.Sprintf("%v\n\n%s", v, debug.Stack())
			}
		}()
		err = f(ctx)
	}()
	select {
	case <-done:
	case <-time.After(max(limit, limit+Grace)): // the sum may overflow
		return fmt.Errorf("no answer within %v, so %w", limit.Round(time.Millisecond), ErrAbandoned)
	}
	if panicked != "" {
		panic(panicked)
	}
	return err
}
