package cutoff

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// Grace is how long a call may still take after its deadline.
const Grace = time.Second

var (
	// ErrAbandoned is wrapped by the error of a call that is still running.
	ErrAbandoned = errors.New("the call was abandoned")

	// ErrEarlierCall is wrapped, together with ErrAbandoned, if a hook was not called because of an earlier call.
	ErrEarlierCall = errors.New("an earlier call")
)

// A Hook makes the calls of one hook of the application, and knows which of them are still running. The zero value is
// ready to use, and is safe for concurrent use.
type Hook struct {
	mu      sync.Mutex
	running []*call
}

// A call is one call of a hook.
type call struct {
	ctx    context.Context
	cancel context.CancelFunc // releases ctx
	rule   rule
	began  time.Time     // the time limit counts from here
	done   chan struct{} // closed when the hook has returned
}

// Call calls f, which calls the hook, by the rule for use, and returns its error. If that rule abandons calls, f must
// write no variable that the caller reads after an error.
//
// The hook is never started while an abandoned call of it is running, or a migration could run twice. Call waits for
// that one within its own limit or, if the rule is queued, within the limit of that call.
func (h *Hook) Call(ctx context.Context, use Use, f func(context.Context) error) error {
	return h.call(ctx, use.rule(), f)
}

// CallWithin is like Call, for a use whose limit the application configures.
func (h *Hook) CallWithin(ctx context.Context, use Use, limit time.Duration, f func(context.Context) error) error {
	r := use.rule()
	r.limit = max(limit, 0)
	return h.call(ctx, r, f)
}

// Call calls a function of the library that may block, such as a write to a pipe, with a context that ends after limit.
// It abandons f Grace after that, even if ctx is cancelled earlier. A panic in f reaches the caller, unless the call
// was abandoned.
func Call(ctx context.Context, limit time.Duration, f func(context.Context) error) error {
	return new(Hook).call(ctx, rule{limit: max(limit, 0), overdue: abandonLate}, f)
}

// call calls f, and returns its error. The rule r sets the time limit, whether to abandon an overdue f, and what a
// panic in f means.
func (h *Hook) call(ctx context.Context, r rule, f func(context.Context) error) error {
	c := &call{ctx: ctx, cancel: func() {}, rule: r, done: make(chan struct{})}
	defer func() { c.cancel() }()

	if r.overlap != queued {
		c.startClock() // the wait for an earlier call counts toward the limit
	}
	if err := h.begin(c); err != nil {
		return err
	}

	// A call that is never abandoned runs in the caller's goroutine, where a panic keeps its stack.
	if r.overdue == waitForIt {
		defer h.end(c)
		return f(c.ctx)
	}

	// Any other call runs in its own goroutine, so that await can abandon it.
	outcomes := make(chan outcome, 1)
	go h.runAbandonable(c, f, outcomes)
	return c.await(outcomes)
}

// runAbandonable runs f as the hook call c, and sends the outcome, even if f panics or exits its goroutine. If the
// call's rule makes a panic fatal, the panic continues instead.
func (h *Hook) runAbandonable(c *call, f func(context.Context) error, outcomes chan<- outcome) {
	o := outcome{err: errors.New("the call exited its goroutine")} // stays if f calls runtime.Goexit
	defer func() {
		o.panicked = recover()
		if o.panicked != nil && c.rule.onPanic == panicIsFatal {
			panic(o.panicked)
		}
		if o.panicked != nil {
			o.stack = debug.Stack()
		}

		h.end(c)
		outcomes <- o
	}()
	o.err = f(c.ctx)
}

// startClock starts the time limit of c, if it has one.
func (c *call) startClock() {
	c.began = time.Now()
	if c.rule.limit != unlimited {
		c.ctx, c.cancel = withLimit(c.ctx, c.rule.limit)
	}
}

// withLimit returns a context that ends after limit. If ctx ends no later, its cause is kept, which says more.
func withLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= limit {
		return context.WithCancel(ctx)
	}
	return wait.Within(ctx, limit)
}

// An outcome is the result of a call in a goroutine of its own.
type outcome struct {
	err      error
	panicked any // the value of a panic, or nil
	stack    []byte
}

// await waits for the outcome of the hook call c, or abandons the call if it is overdue.
func (c *call) await(outcomes <-chan outcome) error {
	limit := c.rule.limit
	cancelled := c.abandoningCancellation()

	limitWithGrace := max(limit, limit+Grace) // max guards against an overflow of the sum
	late := time.NewTimer(limitWithGrace - time.Since(c.began))
	defer late.Stop()

	select {
	case o := <-outcomes:
		return c.result(o)
	case <-cancelled:
		return fmt.Errorf("%w, so %w", context.Cause(c.ctx), ErrAbandoned)
	case <-late.C:
		return fmt.Errorf("no answer within %v, so %w", limit.Round(time.Millisecond), ErrAbandoned)
	}
}

// abandoningCancellation returns the channel on which a cancellation abandons c. The channel is nil, and so never
// fires, unless the rule is abandonAtOnce. Other hooks may be closing data, so they get their whole time limit and the
// grace period, even after a cancellation.
func (c *call) abandoningCancellation() <-chan struct{} {
	if c.rule.overdue == abandonAtOnce {
		return c.ctx.Done()
	}
	return nil
}

// result returns the error of the finished call c, or continues its panic.
func (c *call) result(o outcome) error {
	if o.panicked == nil {
		return o.err
	}
	if c.rule.onPanic == panicIsError {
		return fmt.Errorf("its %s panicked: %v", c.rule.name, o.panicked)
	}
	panic(fmt.Sprintf("%v\n\n%s", o.panicked, o.stack))
}

// begin registers c as running, as soon as no other call is in its way.
func (h *Hook) begin(c *call) error {
	for {
		earlier := h.tryBegin(c)
		if earlier == nil {
			return nil
		}

		// Only its limit shows that the earlier call hangs. It may also be abandoned because its caller has given up.
		var earlierOverdue <-chan time.Time
		if c.rule.overlap == queued {
			earlierOverdue = time.After(earlier.rule.limit - time.Since(earlier.began))
		}

		select {
		case <-earlier.done:
		case <-earlierOverdue:
			return c.notCalled()
		case <-c.ctx.Done():
			return c.notCalled()
		}
	}
}

// notCalled returns the error of c if an earlier call has kept it from beginning.
func (c *call) notCalled() error {
	return fmt.Errorf("%w of its %s has not returned, so %w", ErrEarlierCall, c.rule.name, ErrAbandoned)
}

// tryBegin registers c as running and returns nil, or else returns a call that c has to wait for.
func (h *Hook) tryBegin(c *call) *call {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, earlier := range h.running {
		// This includes the grace period, in which a caller further up may already have gone on.
		abandoned := earlier.rule.overdue != waitForIt && earlier.ctx.Err() != nil
		if abandoned || c.rule.overlap != concurrent {
			return earlier
		}
	}

	if c.rule.overlap == queued {
		c.startClock()
	}
	h.running = append(h.running, c)
	return nil
}

// end notes that the hook has returned from c.
func (h *Hook) end(c *call) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.running = slices.DeleteFunc(h.running, func(other *call) bool { return other == c })
	close(c.done)
}
