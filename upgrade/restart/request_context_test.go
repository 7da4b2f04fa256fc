package restart

import (
	"context"
	"errors"
	"testing"
)

// A requestContext must end like a real child, whether the handler has waited for it, derived from it, or ignored it.
func TestRequestContextEnds(t *testing.T) {
	clientLeft := errors.New("the client has left")
	uses := map[string]func(*testing.T, context.Context) context.Context{
		"unused": func(_ *testing.T, ctx context.Context) context.Context { return ctx },
		"awaited": func(_ *testing.T, ctx context.Context) context.Context {
			ctx.Done()
			return ctx
		},
		"derived": func(t *testing.T, ctx context.Context) context.Context {
			derived, cancel := context.WithCancel(ctx)
			t.Cleanup(cancel)
			return derived
		},
	}

	for name, use := range uses {
		for _, cause := range []error{ErrDraining, clientLeft} {
			t.Run(name+"/"+cause.Error(), func(t *testing.T) {
				server, leave := context.WithCancelCause(context.WithValue(t.Context(), trackerKey{}, name))
				defer leave(nil)
				request := &requestContext{Context: server}
				seen := use(t, request)
				if err := seen.Err(); err != nil {
					t.Fatalf("the context has ended early: %v", err)
				}

				if cause == ErrDraining {
					request.cancelForDrain()
				} else {
					leave(cause)
				}

				if seen.Err() != context.Canceled || context.Cause(seen) != cause {
					t.Errorf("the error is %v, with the cause %v", seen.Err(), context.Cause(seen))
				}
				if !isClosed(seen.Done()) {
					t.Error("Done is not closed")
				}
				if seen.Value(trackerKey{}) != name {
					t.Error("the values of the server's context are lost")
				}
				if cause == ErrDraining && server.Err() != nil {
					t.Error("the drain has cancelled the server's context")
				}
			})
		}
	}
}

func TestUnusedRequestContextAllocatesNothing(t *testing.T) {
	request := &requestContext{Context: t.Context()}
	allocations := testing.AllocsPerRun(1, func() {
		request.child.Store(nil)
		_ = request.Err()
		_ = request.Value(trackerKey{})
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}
