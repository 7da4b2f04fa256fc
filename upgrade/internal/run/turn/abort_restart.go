package turn

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// failInstall aborts a restart that has failed with cause before the new binary was installed.
func (t *Turn) failInstall(ctx context.Context, v *decide.View, progress restartProgress, cause error) error {
	if ctx.Err() != nil {
		return nil // shutting down; the next start determines how far the turn got
	}

	t.Life.Idle()
	return t.abortRestart(ctx, v, progress, fmt.Errorf("install the new binary: %w", cause))
}

// abortRestart undoes a restart that has failed with cause. It restores the running binary, and records the failure in
// the journal, from which the control loop fails the turn. If the application is stopped, it starts that binary again.
func (t *Turn) abortRestart(ctx context.Context, v *decide.View, progress restartProgress, cause error) error {
	recordFailure, err := t.undoInstall(ctx, v, progress.installed, cause)
	t.Log.Error("the restart failed", "error", err)
	if !progress.stopped { // this process keeps serving
		t.noteInJournal(recordFailure)
		return nil
	}

	return t.startStopped(ctx, errors.Join(err, t.editJournal(recordFailure)))
}

// undoInstall restores the running binary at its path after the restart has failed with cause. installed means that the
// installation had succeeded. It returns the journal edit that records the failure, and cause joined with any further
// error.
func (t *Turn) undoInstall(ctx context.Context, v *decide.View, installed bool,
	cause error) (func(*journal.Journal), error) {
	// Even a failed installation may have renamed the new binary into place, which installedDespite detects.
	if !installed && !t.installedDespite(ctx, v, cause) {
		return markAborted(cause), cause // the new binary is not in place, so there is nothing to restore
	}

	// Record the cause first. Otherwise a crash would make the restored binary look manually installed.
	_ = t.editJournal(func(j *journal.Journal) { j.Trouble = cause.Error() })

	targetKept, err := t.Binaries.Restore(ctx, t.journal().Back)
	if err != nil {
		cause = errors.Join(cause, fmt.Errorf("restore the previous binary: %w", err))
	}

	abort := markAborted(cause)
	recordFailure := func(j *journal.Journal) {
		abort(j)
		if !targetKept { // the machine no longer has the rollback target that Kept describes
			j.Kept = nil
		}
	}
	return recordFailure, cause
}

// installedDespite reports whether the new binary is in place although its installation has failed with cause, which
// can happen after the rename.
func (t *Turn) installedDespite(ctx context.Context, v *decide.View, cause error) bool {
	if errors.Is(cause, swap.ErrChanged) {
		return false // the file was installed manually, and is left in place
	}
	return t.Binaries.Installed(ctx, archive.Digest(v.Run.Turn(t.Self).Digest))
}

// restartUnchanged starts the current binary again, when the application is already stopped but the permission to
// install the new binary has expired. The next process continues the turn from the record.
func (t *Turn) restartUnchanged(ctx context.Context) error {
	t.Log.Warn("restart permission expired while the application was stopping, the new binary is not installed",
		"lease", t.c.RestartLease)
	saveErr := t.editJournal(func(j *journal.Journal) { j.Phase = journal.PhaseClaimed })
	return t.startStopped(ctx, saveErr)
}

// startStopped starts the installed binary in place of this process, whose application is stopped. If that fails, the
// *FatalError includes earlier, which may be nil.
func (t *Turn) startStopped(ctx context.Context, earlier error) error {
	t.watchRestart(ctx)
	t.Started.Journal.NoteCutJobs(t.runDeferredCallsFirst(ctx))
	if err := t.exec(ctx); err != nil {
		return cannotStartAgain(earlier, err)
	}
	<-ctx.Done() // something else, such as a supervisor, stops this process
	return nil
}

// cannotStartAgain returns the *FatalError of a server that has stopped its application.
func cannotStartAgain(causes ...error) error {
	cause := errors.Join(causes...)
	return &FatalError{fmt.Errorf("the application was stopped, and no binary could be started: %w", cause)}
}

// markAborted returns the journal edit for an aborted restart, which makes the turn fail with why.
func markAborted(why error) func(*journal.Journal) {
	return func(j *journal.Journal) {
		j.Phase = journal.PhaseClaimed
		j.Trouble = why.Error()
	}
}
