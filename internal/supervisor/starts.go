package supervisor

import "context"

type startsKey struct{}

// WithStarts stores in ctx how many starts it takes to roll back a binary that always crashes, including the start that
// performs the rollback. 0 means that there is no rollback. The Policy of a restart.Method reads this number.
func WithStarts(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, startsKey{}, n)
}

// Starts returns how often a supervisor must start a crashing binary until it is rolled back, as stored by
// [WithStarts]. If ctx has no such number, it returns otherwise.
func Starts(ctx context.Context, otherwise int) int {
	if n, ok := ctx.Value(startsKey{}).(int); ok {
		return n
	}
	return otherwise
}
