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
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// announceWait sets an environment variable from which the next process learns that this one stands by during a
// hand-over. end unsets it. The journal records the wait too, because unrelated processes also inherit the environment.
func (t *Turn) announceWait() (end func()) {
	parent := os.Getpid()
	if next := t.c.App.Restart.NextParent; next != nil {
		parent = next()
	}
	startup.Setenv(guard.WaitsEnv, strconv.Itoa(parent)+":"+t.Started.BootID)
	return func() { startup.Unsetenv(guard.WaitsEnv) }
}

// recoverFromHandOver rolls back after the new process of a hand-over has failed with cause, while this process was
// still serving. It restores the running binary at its path, and records the failure in the journal. If this process
// cannot keep serving, it restarts by exec. On success it returns tracking.ErrConflict, so that the loop rereads the
// record.
func (t *Turn) recoverFromHandOver(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return nil // shutting down; the next start finds the new binary on trial
	}
	if errors.Is(cause, cutoff.ErrNeedsExec) || t.shouldRetryByExec() {
		return t.rollBackByExec(ctx, cause)
	}
	t.trace().End()
	t.Log.Error("the new process failed", "error", cause)
	giveUp := func(err error) error {
		// The control loop finds the error in the journal, and fails the turn.
		t.noteInJournal(markAborted(errors.Join(cause, err)))
		return nil
	}
	if err := t.Started.Journal.Reload(); err != nil {
		return giveUp(err)
	}
	j := t.journal()
	released := errors.Is(cause, restart.ErrNotReacquired)
	if j.Confirmed || j.NoWayBack { // the new binary was accepted or has migrated the data, so this one must not serve
		return t.restartByExec(ctx, cause)
	}
	if err := t.Started.CheckRestorable(ctx); err != nil {
		if err = fmt.Errorf("restore the previous binary: %w", err); released {
			return t.restartByExec(ctx, errors.Join(cause, err))
		}
		return giveUp(err)
	}
	why := t.handOverFailure(cause)
	if err := t.editJournal(func(j *journal.Journal) { j.BeginReturn(cmp.Or(j.Failure, why)) }); err != nil {
		return giveUp(err)
	}
	targetKept, err := t.Binaries.Restore(ctx, j.Back)
	if err != nil {
		return giveUp(fmt.Errorf("restore the previous binary: %w", err))
	}
	if released {
		// This process could not reacquire what it had released for the next one. A new process of the same binary can,
		// and reports the failure from the journal.
		return t.restartByExec(ctx, cause)
	}
	if err := t.editJournal(func(j *journal.Journal) {
		*j = j.RolledBack(targetKept)
		j.Tell = nil // the application kept serving with its data, so it needs no notification
	}); err != nil {
		return err
	}
	return fmt.Errorf("upgrade: the new binary has written the record: %w", tracking.ErrConflict)
}

// handOverFailure returns the reason for a rollback after a hand-over has failed with cause. A release is not barred
// because somebody has stopped its process.
func (t *Turn) handOverFailure(cause error) journal.Failure {
	exited := errors.As(cause, new(linger.ExitError))
	if !exited || crashlog.PeekExit(t.Started.Program) != crashlog.ExitRequested {
		return journal.CauseOther.Failure("failed to take over: %v", cause)
	}

	why := journal.CauseOther.Failure("was stopped by a signal before it had taken over")
	why.Unexplained = true
	return why
}

// shouldRetryByExec reports whether a rollback whose hand-over has failed should be retried by exec, because the target
// may work once this process is gone. It should not if an operator stopped the new process, or that process reported a
// fault of the machine.
func (t *Turn) shouldRetryByExec() bool {
	j := t.journal() // oldproc has reloaded it
	return j.IsRollback() && t.c.App.Restart.Become != nil && !j.Confirmed && !j.Excused && !j.EndedByOperator()
}

// rollBackByExec retries a rollback after a failed hand-over. It resets the trial of the target, which is still
// installed, and replaces this process with it.
func (t *Turn) rollBackByExec(ctx context.Context, cause error) error {
	t.Log.Warn("cannot hand over, restarting by exec", "error", cause)
	t.noteInJournal(func(j *journal.Journal) { j.Waits, j.Failure, j.Starts, j.Unhealthy = "", journal.Failure{}, 0, 0 })
	t.addLine(ctx, decide.View{Run: tracking.Run{ID: t.journal().Run}}, decide.LineWarning,
		fmt.Sprintf("restarts by exec, because the hand-over failed: %.300s", cause.Error()))
	if _, err := t.startWatchdog(ctx); err != nil {
		t.Log.Warn("nothing restarts this server if the rollback target crashes", "error", err)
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
