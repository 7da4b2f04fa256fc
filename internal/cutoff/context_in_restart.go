package cutoff

import "context"

type restartKey struct{}

// Restart marks ctx as belonging to the rolling restart with the given ID. A rolling restart installs nothing.
func Restart(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, restartKey{}, id)
}

// RestartID returns the ID of the rolling restart to which ctx belongs, or "" if there is none. See [Restart].
func RestartID(ctx context.Context) string {
	id, _ := ctx.Value(restartKey{}).(string)
	return id
}

type rebootKey struct{}

// Reboot marks ctx as belonging to the checks of a member that is drained. Something other than its restart method will
// start it again, so only the needs of that start count.
func Reboot(ctx context.Context) context.Context {
	return context.WithValue(ctx, rebootKey{}, true)
}

// BeforeReboot reports whether ctx was marked by [Reboot].
func BeforeReboot(ctx context.Context) bool { return ctx.Value(rebootKey{}) != nil }
