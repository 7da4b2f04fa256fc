package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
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

// checksFormatLater reports whether the run in v is a rollback that can check the format of the data only after the
// deferred calls of main have closed them. It otherwise checks earlier, since those calls may exit the process.
func (t *Turn) checksFormatLater(v *decide.View) bool {
	keepsData := v.Run.Kind == tracking.KindRollback && !v.Run.Rules.RestoreData
	return keepsData && t.c.App.DefersFirst() && t.Data.formatUnanswered()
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
