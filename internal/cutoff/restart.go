package cutoff

import "context"

type restartKey struct{}

// Restart marks ctx as that of the rolling restart with the given ID, in which the binary stays the same.
func Restart(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, restartKey{}, id)
}

// RestartID returns the ID in that mark; "" if ctx has none.
func RestartID(ctx context.Context) string {
	id, _ := ctx.Value(restartKey{}).(string)
	return id
}
