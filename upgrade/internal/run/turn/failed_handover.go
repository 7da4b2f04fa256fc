package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// execBesideStandby is like exec. In a hand-over, it also sets an environment variable from which the next process
// learns that this one stands by. The journal records the wait too, because unrelated processes also inherit the
// environment.
func (t *Turn) execBesideStandby(ctx context.Context) error {
	if !t.c.App.Restart.Overlaps {
		return t.exec(ctx)
	}

	parent := os.Getpid()
	if next := t.c.App.Restart.NextParent; next != nil {
		parent = next()
	}
	startup.Setenv(guard.WaitsEnv, strconv.Itoa(parent)+":"+t.Started.BootID)
	defer startup.Unsetenv(guard.WaitsEnv)
	return t.exec(ctx)
}

// recoverFromHandOver handles a hand-over that has failed with cause, while this process was still serving. If this
// process can serve on, the result is tracking.ErrConflict, so that the loop rereads the record.
func (t *Turn) recoverFromHandOver(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return nil // shutting down; the next start finds the new binary on trial
	}

	// If the hand-over was itself a rollback, its target may still work when an exec starts it.
	if errors.Is(cause, cutoff.ErrNeedsExec) || t.shouldRetryByExec() {
		return t.retryByExec(ctx, fmt.Errorf("the hand-over failed: %w", cause))
	}

	t.trace().End()
	t.Log.Error("the new process failed", "error", cause)

	// The new process has written the journal meanwhile.
	if err := t.Started.Journal.Reload(); err != nil {
		return t.abandonRecovery(cause, err)
	}
	saved := t.journal()
	if saved.Confirmed || saved.NoWayBack {
		// The new binary was accepted or has migrated the data, so this one must not serve.
		return t.restartByExec(ctx, cause)
	}

	return t.rollBackHandOver(ctx, cause, &saved)
}

// rollBackHandOver restores the running binary at its path, after the new process of a hand-over has failed with cause.
// saved is the journal as the new process left it. On success the result is tracking.ErrConflict.
func (t *Turn) rollBackHandOver(ctx context.Context, cause error, saved *journal.Journal) error {
	// This process cannot serve if it failed to reacquire what it had released for the next one.
	canServe := !errors.Is(cause, restart.ErrNotReacquired)

	// If the running binary must not be restored, the installed file stays.
	if err := t.Started.CheckRestorable(ctx); err != nil {
		restoreErr := fmt.Errorf("restore the previous binary: %w", err)
		if !canServe {
			// The installed file is the only binary left that might serve.
			return t.restartByExec(ctx, errors.Join(cause, restoreErr))
		}
		// This process serves on, and the control loop fails the turn.
		return t.abandonRecovery(cause, restoreErr)
	}

	targetKept, err := t.restoreAfterHandOver(ctx, cause, saved.Back)
	if err != nil {
		return t.abandonRecovery(cause, err)
	}
	if !canServe {
		// A new process of the same binary can serve, and reports the failure from the journal.
		return t.restartByExec(ctx, cause)
	}

	// The binary is restored, and this process serves on.
	err = t.editJournal(func(j *journal.Journal) {
		*j = j.RolledBack(targetKept)
		j.Tell = nil // the application kept serving with its data, so it needs no notification
	})
	if err != nil {
		return err
	}

	// The rollback has succeeded. The conflict only makes the loop reread the record.
	return fmt.Errorf("upgrade: the new binary has written the record: %w", tracking.ErrConflict)
}

// restoreAfterHandOver records that a hand-over has failed with cause, and then restores the running binary at its
// path. If the hand-over was part of a rollback, targetKept reports whether its target is kept for another attempt.
func (t *Turn) restoreAfterHandOver(ctx context.Context, cause error, rollback bool) (targetKept bool, err error) {
	why := t.handOverFailure(cause)
	err = t.editJournal(func(j *journal.Journal) {
		j.BeginReturn(cmp.Or(j.Failure, why)) // prefer the reason that the new process has recorded
	})
	if err != nil {
		return false, err
	}

	targetKept, err = t.Binaries.Restore(ctx, rollback)
	if err != nil {
		return false, fmt.Errorf("restore the previous binary: %w", err)
	}
	return targetKept, nil
}

// abandonRecovery records that the recovery from a hand-over, which had failed with cause, has failed with err. It
// returns nil, because the control loop finds both errors in the journal, and fails the turn.
func (t *Turn) abandonRecovery(cause, err error) error {
	t.noteInJournal(markAborted(errors.Join(cause, err)))
	return nil
}

// handOverFailure returns the reason for a rollback after a hand-over has failed with cause. A release is not barred
// because somebody has stopped its process.
func (t *Turn) handOverFailure(cause error) journal.Failure {
	exited := errors.As(cause, new(linger.ExitError))
	stoppedOnRequest := exited && crashlog.PeekExit(t.Started.Program) == crashlog.ExitRequested
	if !stoppedOnRequest {
		return journal.CauseOther.Failure("failed to take over: %v", cause)
	}

	why := journal.CauseOther.Failure("was stopped by a signal before it had taken over")
	why.Unexplained = true
	return why
}

// shouldRetryByExec reports whether a rollback whose hand-over has failed should be retried by exec, because the target
// may work once this process is gone.
func (t *Turn) shouldRetryByExec() bool {
	saved := t.journal() // package oldproc has reloaded it
	canExec := t.c.App.Restart.Become != nil
	if !saved.IsRollback() || !canExec || saved.Confirmed {
		return false
	}

	// An exec does not help if the new process reported a fault of the machine, or an operator stopped it.
	return !saved.Excused && !saved.EndedByOperator()
}

// retryByExec takes the place of a hand-over that has failed or is impossible. It resets the trial of the installed
// binary, and replaces this process with it.
func (t *Turn) retryByExec(ctx context.Context, cause error) error {
	t.Log.Warn("cannot hand over, restarting by exec", "error", cause)

	t.noteInJournal(func(j *journal.Journal) {
		j.Waits = "" // no old process stands by any more
		j.Failure = journal.Failure{}
		j.Starts = 0
		j.Unhealthy = 0
	})
	warning := fmt.Sprintf("restarts by exec, because %.320s", cause.Error())
	t.addLine(ctx, decide.View{Run: runstate.Run{ID: t.journal().Run}}, decide.LineWarning, warning)

	if _, err := t.startWatchdog(ctx); err != nil {
		t.Log.Warn("nothing restarts this server if the next binary crashes", "error", err)
	}
	return t.restartByExec(ctx, cause)
}

// restartByExec drains and stops the application, and replaces this process with the installed binary. It is the last
// resort after a failed hand-over, and returns only on shutdown or with a *FatalError.
func (t *Turn) restartByExec(ctx context.Context, cause error) error {
	if !errors.Is(cause, restart.ErrNotReacquired) { // otherwise the restart method has already drained
		t.c.Shutdown.drain(t.markHang(ctx))
	}
	if ctx.Err() == nil {
		t.c.Shutdown.stop(ctx)
	}
	if ctx.Err() != nil {
		return nil // shutting down; the next start continues
	}

	err := t.Started.StartOver()
	return &FatalError{fmt.Errorf("the new binary failed, and this one can "+
		"neither keep serving nor be restarted: %w", errors.Join(cause, err))}
}
