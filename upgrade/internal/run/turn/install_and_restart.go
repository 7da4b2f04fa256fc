package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A FatalError means that the server must exit: the application is stopped, and no binary could be started.
type FatalError struct{ err error }

func (e *FatalError) Error() string { return e.err.Error() }
func (e *FatalError) Unwrap() error { return e.err }

// Restart stops the application, installs the new binary and starts it, after the coordinator has given permission. All
// writes that can be done early come first, because a standalone server still serves during them. The order of the
// steps determines what a crash leaves behind; see package journal.
func (t *Turn) Restart(ctx context.Context, v decide.View) error {
	// A standalone server has not drained its clients yet, so it can still obey a cancellation.
	if v.Standalone() && v.Run.Wish == tracking.Cancel {
		return t.withdrawRestartRequest(ctx, &v)
	}

	// A fleet member that catches up on its own may have lost its permission meanwhile.
	if err := t.permitted(ctx); err != nil {
		return err
	}

	// The rename installs exactly this file, or nothing if it has changed since Prepare.
	prepared, _ := durable.OS{}.Lstat(t.Started.Program.NextPath())

	// If the installed binary was replaced manually since Prepare, the turn fails or begins again.
	if step := t.checkManualInstall(ctx, &v); step.Do != decide.ActNothing {
		return t.Apply(ctx, &v, step)
	}

	// After markAborted, the control loop finds the error in the journal, and fails the turn.
	if err := t.recordReplacing(&v, prepared); err != nil {
		t.noteInJournal(markAborted(err))
		return nil
	}

	// Give the permission back if it has expired, or if this member has become the leader.
	step, err := t.checkPermission(ctx, v)
	if err != nil {
		return err
	}
	if step.Do != decide.ActNothing {
		return t.Apply(ctx, &v, step)
	}
	return t.restartUnderWatchdog(ctx, v, prepared)
}

// withdrawRestartRequest returns this member's turn in a cancelled run to Prepared, without its request to restart.
func (t *Turn) withdrawRestartRequest(ctx context.Context, v *decide.View) error {
	const text = "did not use its permission to restart: the run was cancelled"
	return t.Apply(ctx, v, v.TurnStep(t.Self, tracking.Prepared, text, decide.WithdrawRequest))
}

// restartUnderWatchdog starts the watchdog, and then installs the prepared file and restarts. If the watchdog cannot
// start, nothing is installed.
func (t *Turn) restartUnderWatchdog(ctx context.Context, v decide.View, prepared durable.Info) error {
	stopWatchdog, err := t.startWatchdog(ctx)
	if err != nil && ctx.Err() != nil {
		return nil // shutting down; the next start continues
	}
	if err != nil {
		t.noteInJournal(markAborted(err)) // the control loop then fails the turn
		return nil
	}

	err = t.installAndRestart(ctx, v, prepared)
	// Not deferred: if the application's own code panics, the watchdog has to start the server again.
	stopWatchdog()
	return err
}

// recordReplacing records in the journal that the file prepared is about to replace the running binary, and how the
// next process is to analyze itself.
func (t *Turn) recordReplacing(v *decide.View, prepared durable.Info) error {
	// An upgrade and a rollback store their analysis in different entries.
	var upgradeAnalysis journal.Analysis
	var rollback journal.Rollback
	if v.Run.Kind == tracking.KindRollback {
		rollback = t.nextRollback(v, t.nextAnalysis(v))
	} else {
		upgradeAnalysis = t.nextAnalysis(v)
	}

	// An escape would start the new binary without permission, after repeated crashes in Apply. This member has its
	// permission now, so stop watching Apply for crashes, and clear the journal's Escape.
	t.Started.WatchApply(false)
	return t.editJournal(func(j *journal.Journal) {
		j.Phase = journal.PhaseReplacing
		j.NewFile = binfile.StampOf(prepared)
		j.Analysis = upgradeAnalysis
		j.Rollback = rollback
		j.Escape = journal.Escape{}
		if t.c.App.Restart.Overlaps { // this process stands by during the trial
			j.Waits = t.Started.BootID
		}
	})
}

// RecheckAfter is the maximum age of the check that the server can start again, at the moment when it is stopped. The
// check is not repeated after a shorter drain, since clients would wait for it.
const RecheckAfter = 2 * time.Second

// restartProgress records how far a restart has got, and so what must be undone if it fails.
type restartProgress struct {
	stopped   bool // the application is stopped
	installed bool // the new binary is in place

	checksFormatLater bool // a rollback checks the data only after the deferred calls of main
}

// installAndRestart drains and stops the application, renames the new binary into place, and starts it. After a failure
// it restores the running binary, and restarts that if the application was already stopped. prepared describes the file
// to install. The caller has started the watchdog, if one is needed.
func (t *Turn) installAndRestart(ctx context.Context, v decide.View, prepared durable.Info) error {
	var progress restartProgress

	// Do what is possible while the server still serves. pendingRename is nil if nothing could be done in advance.
	pendingRename, err := t.beginInstall(ctx)
	if err != nil {
		return t.failInstall(ctx, &v, progress, err)
	}

	if ok, err := t.drainAndRecheck(ctx, &v); !ok {
		return err
	}
	t.announceCut(ctx, &v)
	t.updateBaseline(&v)

	// Any step since the last check may have hung. A server that may not restart any more must not be stopped.
	if t.departure.Lease().Expired() {
		return t.callOffExpiredRestart(ctx, &v, progress)
	}

	// An error of Stop matters only to a rollback that restores the data.
	var stopErr error
	if t.c.App.StopsFirst() {
		stopErr = t.stop(ctx, v.Run.ID)
		progress.stopped = true
	}
	progress.checksFormatLater = t.checksFormatLater(&v)
	if err := t.prepareRollbackData(ctx, v, progress, stopErr); err != nil {
		return t.failInstall(ctx, &v, progress, err)
	}

	if t.departure.Lease().Expired() {
		return t.callOffExpiredRestart(ctx, &v, progress)
	}

	// From here on, a shutdown is handled like a crash: the next start determines how far the turn got.
	if ctx.Err() != nil {
		return nil
	}
	if err := t.Binaries.Install(ctx, pendingRename); err != nil {
		return t.failInstall(ctx, &v, progress, err)
	}
	progress.installed = true

	// With a custom Replacer, the next process cannot tell from the files whether the binary was installed.
	if prepared.Inode == 0 { // no prepared file was found next to the binary
		if err := t.editJournal((*journal.Journal).NoteInstalled); err != nil {
			t.Log.Warn("cannot record in the journal that the new binary is installed", "error", err)
		}
	}
	return t.startInstalled(ctx, &v, progress, pendingRename)
}

// callOffExpiredRestart ends a restart whose permission has expired, because a step took long or this process froze.
// The run may be over, so nothing is installed. It restarts a stopped application, or else gives the permission back.
func (t *Turn) callOffExpiredRestart(ctx context.Context, v *decide.View, progress restartProgress) error {
	if progress.stopped {
		return t.restartUnchanged(ctx)
	}
	v.Local.LeaseExpired = true
	return t.Apply(ctx, v, v.ReturnPermission(*v.Run.Turn(t.Self)))
}

// drainAndRecheck drains the clients unless that is done, and makes sure that the application may still be stopped. If
// ok is false, the restart is called off, and err is the result of the step.
func (t *Turn) drainAndRecheck(ctx context.Context, v *decide.View) (ok bool, err error) {
	if !t.departure.Drained() { // a standalone server drains only now
		if ok, err := t.drain(ctx, v); !ok {
			return false, err
		}
		if err := t.renewPermission(ctx, *v); err != nil {
			t.Undrain()
			return false, err
		}
	}

	// The check that the server can start again ran before the drain. While it is recent, it is not repeated, because
	// the drained clients would have to wait for it.
	if time.Since(t.currentRequest().checkedAt) <= RecheckAfter {
		return true, nil
	}
	if err := t.c.Checker.restartable(ctx, &v.Run); err != nil {
		t.Undrain()
		t.noteInJournal(markAborted(err)) // the control loop then fails the turn
		return false, nil
	}
	return true, nil
}

// startInstalled starts the binary that was just installed, and recovers if that fails. splitInstall is set if the
// installation was done in two halves, in which case its final rename is not yet durable.
func (t *Turn) startInstalled(ctx context.Context, v *decide.View, progress restartProgress,
	splitInstall *swap.HalfCommit) error {
	handOver := t.c.App.Restart.Overlaps

	if saved := t.journal(); handOver && needsExclusiveDatabases(&saved) {
		t.trace().Leave()
		return t.retryByExec(ctx, errSharedDatabase)
	}

	// The deferred calls may exit the process. They follow the installation, so that the new binary starts even then.
	t.Started.Journal.NoteCutJobs(t.runDeferredCallsFirst(ctx))
	if t.c.App.DefersFirst() {
		progress.stopped = true
		if err := t.Data.completeRestore(v); err != nil {
			return t.abortInstalled(ctx, v, progress, splitInstall, err)
		}
	}
	if progress.checksFormatLater {
		if err := t.Data.checkFormat(ctx, v, t.c.RestartLease); err != nil && ctx.Err() == nil {
			return t.abortInstalled(ctx, v, progress, splitInstall, err)
		}
	}
	if ctx.Err() != nil && progress.stopped {
		return nil // shutting down; the next start continues
	}

	// A hand-over blocks the control loop for the whole trial, which must not count as a stall.
	t.Life.Idle()

	// In a rollback, the running binary may hang anywhere, even in its restart method.
	if !handOver && cutoff.InRollback(ctx) {
		fallback := time.AfterFunc(restartTimeout, t.forceRestart)
		defer fallback.Stop()
	}

	err := t.startNext(ctx)
	if err == nil {
		<-ctx.Done() // something else, such as a supervisor, stops this process
		return nil
	}

	if handOver && !handOverChangedNothing(err) {
		// A new process has run, or this one has lost what it released, so the hand-over needs its own recovery.
		return t.recoverFromHandOver(ctx, err)
	}
	if ctx.Err() != nil {
		return nil // shutting down; the next start continues
	}

	// A restart without a hand-over has failed, or a hand-over has failed without any effect.
	return t.abortInstalled(ctx, v, progress, splitInstall, err)
}

// abortInstalled gives up on the installed binary because of err.
func (t *Turn) abortInstalled(ctx context.Context, v *decide.View, progress restartProgress,
	splitInstall *swap.HalfCommit, err error) error {
	// abortRestart can undo only a completed installation, so complete one that was split.
	if splitInstall != nil {
		err = errors.Join(err, t.Binaries.Install(ctx, nil))
	}
	return t.abortRestart(ctx, v, progress, err)
}

// handOverChangedNothing reports whether a hand-over that has failed with err needs no recovery of its own: no new
// process was started, and this process has reacquired whatever it had released.
func handOverChangedNothing(err error) bool {
	return errors.Is(err, linger.ErrNotStarted) && !errors.Is(err, restart.ErrNotReacquired)
}

// beginInstall does the part of the installation that is possible while the server still serves, to shorten the pause
// for clients, and returns the rest. It does nothing before a hand-over, in which clients do not wait.
func (t *Turn) beginInstall(ctx context.Context) (rest *swap.HalfCommit, err error) {
	if t.c.App.Restart.Overlaps {
		return nil, nil
	}

	rest, err = t.Binaries.Advance(ctx)
	if err != nil {
		return rest, err
	}
	t.Started.Journal.Precount()
	return rest, nil
}

// stop stops the application, and records any aborted work. While that takes long, it renews the wait in this member's
// turn of the run runID.
func (t *Turn) stop(ctx context.Context, runID string) error {
	cut, err := t.departure.Stop(ctx, kindOf(ctx), func(ctx context.Context, waiting *tracking.Waiting) {
		t.renewStopWait(ctx, runID, waiting)
	})

	// The Stop hook may have closed the record, so the aborted work is written to the journal.
	t.Started.Journal.NoteCutJobs(cut)
	return err
}

// renewStopWait writes to this member's turn of the run runID that it is still waiting for the application to stop. It
// ignores failures, because the Stop hook may have closed the record.
func (t *Turn) renewStopWait(ctx context.Context, runID string, waiting *tracking.Waiting) {
	_, _ = t.Record.EditRun(ctx, runID, func(run *runstate.Run) (changed bool) {
		own := run.Turn(t.Self)
		if own == nil || own.State != tracking.Restarting {
			return false
		}

		own.Left = cmp.Or(own.Left, own.Since) // keep the time at which the restart began
		own.Since = time.Now().UTC()
		own.Waiting = waiting
		run.Waiting = nil
		return true
	})
}

// startNext starts the binary that was just installed. It first prepares the capture of that binary's output, and
// passes on the connection to the watchdog. In a hand-over, it also lets the new process know that this one stands by.
func (t *Turn) startNext(ctx context.Context) error {
	if t.c.App.Restart.Overlaps {
		ctx = t.markHang(ctx)
	}

	t.trace().Leave()
	if err := t.execBesideStandby(ctx); err != nil {
		return fmt.Errorf("restart (%s): %w", t.c.App.Restart.Name, err)
	}
	return nil
}

// exec starts the installed binary in place of this process, using the application's restart method. The next
// binary inherits any watchdog.
func (t *Turn) exec(ctx context.Context) error {
	takeWatchdogBack := t.Started.Watchdog.Hand()
	defer takeWatchdogBack()

	t.restarting.Store(true)
	err := t.c.App.Restart.Restart(ctx, t.Started.Program.Path)
	if err != nil {
		t.restarting.Store(false)
	}
	return err
}

// noteInJournal applies edit to the journal. If the write fails, it logs a warning, and the change still holds for this
// process.
func (t *Turn) noteInJournal(edit func(*journal.Journal)) {
	if err := t.Started.Journal.Note(edit); err != nil {
		t.Log.Warn("cannot write the journal", "error", err)
	}
}
