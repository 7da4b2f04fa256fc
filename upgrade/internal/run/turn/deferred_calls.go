package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
)

// runDeferredCalls runs the deferred calls of main, if there are any to run, and describes the work that was cut. They
// may exit the process, so a watchdog gets the sockets first.
func runDeferredCalls(ctx context.Context, started *guard.Started, app *departure.App) (cut string) {
	if app.Deferred == nil {
		return ""
	}
	started.Watchdog.ShareSockets()
	return app.RunDeferredCalls(ctx)
}

// runDeferredCallsFirst runs the deferred calls of main if they precede the restart method, and describes the work
// that was cut.
func (t *Turn) runDeferredCallsFirst(ctx context.Context) (cut string) {
	if !t.c.App.DefersFirst() {
		return ""
	}
	t.Life.Expect(t.c.App.StopTimeout)
	defer t.Life.Idle()
	return runDeferredCalls(ctx, t.Started, t.c.App)
}
