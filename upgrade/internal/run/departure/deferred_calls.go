package departure

import (
	"context"
	"fmt"
)

// DefersFirst reports whether the deferred calls of main have to run before the restart method. The old process of a
// hand-over runs them at its end. After a command, the supervisor sends SIGTERM, and main returns as usual.
func (a *App) DefersFirst() bool {
	return a.Deferred != nil && !a.Restart.Overlaps && a.Restart.Name != "command"
}

// RunDeferredCalls runs the deferred calls of main, unless it has done so or there are none to run. It describes the
// work that was cut, if any. The calls may exit the process, so the binary that is to run next must be installed.
func (a *App) RunDeferredCalls(ctx context.Context) (cut string) {
	if a.Deferred == nil || a.ranDeferred.Swap(true) {
		return ""
	}
	if a.Restart.KeepSockets != nil {
		a.Restart.KeepSockets()
	}

	// The calls do not end early at a shutdown, which needs them too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.StopTimeout)
	defer cancel()
	if err := a.Deferred(ctx); err != nil {
		return fmt.Sprintf("the stop was cut off, so data may not have been saved: %v", err)
	}
	return ""
}
