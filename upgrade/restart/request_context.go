package restart

import (
	"context"
	"fmt"
	"sync/atomic"
)

// A requestContext is the context of a GET, which a drain can cancel. It behaves like a child of the server's context
// from context.WithCancelCause. But that child needs a channel and a map, and few requests are ever cancelled or wait
// for it. So it is created only then, and until then the server's context answers. The server cancels its context when
// the handler has returned, which also frees the child.
type requestContext struct {
	context.Context // the server's; nil if the request cannot be cancelled

	child atomic.Pointer[cancelableContext]
}

type cancelableContext struct {
	context.Context
	cancel context.CancelCauseFunc
}

func (c *requestContext) Done() <-chan struct{} { return c.ensureChild().Done() }
func (c *requestContext) Err() error            { return c.current().Err() }
func (c *requestContext) Value(key any) any     { return c.current().Value(key) }
func (c *requestContext) String() string        { return fmt.Sprint(c.Context) }

// cancelable reports whether the request was given c.
func (c *requestContext) cancelable() bool { return c.Context != nil }

// cancelForDrain cancels c with the cause ErrDraining.
func (c *requestContext) cancelForDrain() { c.ensureChild().cancel(ErrDraining) }

// current returns the child if it exists, and otherwise the server's context.
func (c *requestContext) current() context.Context {
	if child := c.child.Load(); child != nil {
		return child.Context
	}
	return c.Context
}

// ensureChild returns the child, which the first caller creates.
func (c *requestContext) ensureChild() *cancelableContext {
	if child := c.child.Load(); child != nil {
		return child
	}

	ctx, cancel := context.WithCancelCause(c.Context)
	if !c.child.CompareAndSwap(nil, &cancelableContext{ctx, cancel}) {
		cancel(nil) // another goroutine was faster
	}
	return c.child.Load()
}
