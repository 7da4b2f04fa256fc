package supervisor

import "context"

type startsKey struct{}

// WithStarts stores in ctx how many starts it takes to roll back a binary that always crashes, including the start that
// performs the rollback. 0 means that there is no rollback. The Policy of a restart.Method reads this number.
func WithStarts(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, startsKey{}, n)
}

// Starts returns the number of starts that [WithStarts] stored in ctx, or the default otherwise.
func Starts(ctx context.Context, otherwise int) int {
	if n, ok := ctx.Value(startsKey{}).(int); ok {
		return n
	}
	return otherwise
}
