package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// announceWait tells the next process, by its environment, that this one waits for it. The journal
// says so too, because processes that nobody waits for inherit the environment as well.
func (t *Turn) announceWait() (end func()) {
	parent := os.Getpid()
	if next := t.c.App.Restart.NextParent; next != nil {
		parent = next()
	}
	startup.Setenv(guard.WaitsEnv, strconv.Itoa(parent)+":"+t.Started.BootID)
	return func() { startup.Unsetenv(guard.WaitsEnv) }
}

// recoverFromHandOver is the automatic rollback after the next process has failed with cause while this one
// served on. It restores the running binary at its path, and notes that for the record.
func (t *Turn) recoverFromHandOver(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return nil // the server shuts down: its next start finds the new binary on trial
	}
	if errors.Is(cause, cutoff.ErrNeedsExec) || t.shouldRetryByExec() {
		return t.rollBackByExec(ctx, cause)
	}
	t.trace().End()
	t.Log.Error("the new process failed", "error", cause)
	giveUp := func(err error) error {
		t.noteInJournal(markAborted(errors.Join(cause, err)))
		return nil
	}
	if err := t.Started.Ledger.Reload(); err != nil {
		return giveUp(err)
	}
	j, released := t.journal(), errors.Is(cause, restart.ErrNotReacquired)
	if j.Confirmed || j.NoWayBack { // it was accepted, or has migrated the data: this binary must not serve
		return t.restartByExec(ctx, cause)
	}
	if err := t.Started.Returnable(ctx); err != nil {
		if err = fmt.Errorf("restore the previous binary: %w", err); released {
			return t.restartByExec(ctx, errors.Join(cause, err))
		}
		return giveUp(err)
	}
	if err := t.editJournal(func(j *journal.Journal) {
		j.Phase = journal.PhaseReturning
		j.Failure = cmp.Or(j.Failure, journal.CauseOther.Failure("failed to take over: %v", cause))
	}); err != nil {
		return giveUp(err)
	}
	targetKept, err := t.Binaries.Restore(ctx, j.Back)
	if err != nil {
		return giveUp(fmt.Errorf("restore the previous binary: %w", err))
	}
	if released {
		// This process did not get back what it had released for the next one. A new process of
		// the same binary can, and finds in the journal what it has to report.
		return t.restartByExec(ctx, cause)
	}
	if err := t.editJournal(func(j *journal.Journal) {
		*j = j.Returned(targetKept)
		j.Tell = nil // the application has served on with its data, and need not be notified
	}); err != nil {
		return err
	}
	return fmt.Errorf("upgrade: the new binary has written the record: %w", tracking.ErrConflict)
}

// shouldRetryByExec reports whether a hand-over that has failed was that of a rollback, and its target may work without
// this process beside it. It does not if an operator has stopped it, or it has reported a fault of the machine.
func (t *Turn) shouldRetryByExec() bool {
	j := t.journal() // oldproc has reloaded it
	return j.IsRollback() && t.c.App.Restart.Become != nil && !j.Confirmed && !j.Excused && !j.EndedByOperator()
}

// rollBackByExec gives the rollback target, which is still installed, a new trial in place of this process.
func (t *Turn) rollBackByExec(ctx context.Context, cause error) error {
	t.Log.Warn("cannot hand over, restarting by exec", "error", cause)
	t.noteInJournal(func(j *journal.Journal) { j.Waits, j.Failure, j.Starts, j.Ill = "", journal.Failure{}, 0, 0 })
	t.addLine(ctx, decide.View{Run: tracking.Run{ID: t.journal().Run}}, decide.LineWarning,
		fmt.Sprintf("restarts by exec, because the hand-over failed: %.300s", cause.Error()))
	if _, err := t.startWatchdog(ctx); err != nil {
		t.Log.Warn("nothing restarts this server if the rollback target crashes", "error", err)
	}
	return t.restartByExec(ctx, cause)
}

// restartByExec starts the binary at the path in place of this process, which cannot serve on.
func (t *Turn) restartByExec(ctx context.Context, cause error) error {
	if !errors.Is(cause, restart.ErrNotReacquired) { // or else the Method has drained already
		t.c.Shutdown.drain(ctx)
	}
	if ctx.Err() == nil {
		t.c.Shutdown.stop(ctx)
	}
	if ctx.Err() != nil {
		return nil // the server shuts down, and its next start goes on
	}
	err := t.Started.StartOver()
	return &FatalError{fmt.Errorf("the new binary failed, and this one can "+
		"neither keep serving nor be restarted: %w", errors.Join(cause, err))}
}
