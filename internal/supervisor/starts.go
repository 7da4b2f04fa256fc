package supervisor

import "context"

type startsKey struct{}

// WithStarts tells a restart.Method's Policy how many starts it takes until a program that
// always crashes is put back, the last one included. 0: nothing is put back.
func WithStarts(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, startsKey{}, n)
}

// Starts returns what WithStarts has set, or otherwise.
func Starts(ctx context.Context, otherwise int) int {
	if n, ok := ctx.Value(startsKey{}).(int); ok {
		return n
	}
	return otherwise
}
