package cutoff

import (
	"context"
	"errors"
	"sync/atomic"
)

// ErrNeedsExec is wrapped by the error of a hand-over in a rollback if no successor could take over, or if Release has
// failed or hangs.
var ErrNeedsExec = errors.New("only a restart by exec is possible")

type rollbackKey struct{}

// Rollback marks ctx as belonging to a rollback. The restart code then overrides obstacles that would fail an upgrade,
// such as unfinished requests.
func Rollback(ctx context.Context) context.Context {
	return context.WithValue(ctx, rollbackKey{}, new(atomic.Int64))
}

// InRollback reports whether ctx belongs to a restart that rolls back to an earlier binary; see [Rollback].
func InRollback(ctx context.Context) bool { return ctx.Value(rollbackKey{}) != nil }

// Unfinished returns the counter in which the drain of a rollback stores how many requests it has left in flight. ctx
// must have been marked by [Rollback].
func Unfinished(ctx context.Context) *atomic.Int64 { return ctx.Value(rollbackKey{}).(*atomic.Int64) }
