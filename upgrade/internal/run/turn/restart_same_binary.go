package turn

import (
	"context"
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// Startable returns a refusal unless the running binary could start again. Disabled upgrades are no obstacle, since a
// restart is what enables them.
func (t *Turn) Startable(ctx context.Context, skip []string) error {
	machine := t.c.Checker.machine(skip)
	machine.Disabled = nil
	if err := machine.Restartable(ctx); err != nil {
		return err
	}

	// A deferred call may exit the process, which the supervisor must then start again.
	mayExit := t.c.App.DefersFirst() && !cutoff.BeforeReboot(ctx)
	if !mayExit || slices.Contains(skip, api.CheckRestartPolicy) {
		return nil
	}
	return precheck.Refuse([]api.Check{machine.RunOne(ctx, api.CheckRestartPolicy)})
}

// Relaunch starts the binary at the server's path, for a rolling restart. It calls stop when the drained application
// has to stop, and noteCut with any work of the deferred calls that was cut. In a hand-over, canceling standby gives up
// waiting for the new process. Unless the restart fails, Relaunch returns nil once ctx is done. After any error except
// a *FatalError, this process can keep serving.
func (t *Turn) Relaunch(ctx, standby context.Context, stop func(), noteCut func(string)) error {
	appStopped := t.c.App.StopsFirst()
	if appStopped {
		stop()
	}
	if ctx.Err() != nil {
		return nil
	}

	t.Started.KeepRestored() // the restart may change its settings, and so fail for other reasons

	t.Life.Idle()          // the control loop is not overdue, however long the restart takes
	t.Started.ExpectExit() // the exit of this process is no crash
	t.watchRestart(ctx)    // may start a watchdog
	noteCut(t.runDeferredCallsFirst(ctx))
	err := t.execBesideStandby(standby)

	// The restart method has succeeded, or the server is shutting down anyway.
	if err == nil || ctx.Err() != nil {
		t.Started.Watchdog.Over() // dismiss the watchdog
		<-ctx.Done()              // a supervisor stops this process
		return nil
	}

	// The restart has failed. This process serves on if its application runs, and it has reacquired what it released.
	canServe := !appStopped && !t.c.App.DefersFirst() && !errors.Is(err, restart.ErrNotReacquired)
	if canServe {
		t.Started.Watchdog.Over()
		return err
	}

	// Only a new process can serve now. StartOver returns only if it fails.
	t.Log.Error("the restart method failed, restarting by exec", "error", err)
	if !appStopped {
		stop()
	}
	noteCut(runDeferredCalls(ctx, t.Started, t.c.App))
	return cannotStartAgain(err, t.Started.StartOver())
}
