package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/linger"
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
	if v.Standalone() && v.Run.Wish == tracking.Cancel { // its clients have not been drained yet
		const text = "did not use its permission to restart: the run was cancelled"
		return t.Apply(ctx, &v, v.TurnStep(t.Self, tracking.Prepared, text, func(own *tracking.Turn) { own.Asked, own.Answer = "", "" }))
	}
	if err := t.permitted(ctx); err != nil {
		return err
	}
	// The rename installs exactly this file, or nothing if it has changed since Prepare.
	next, _ := durable.OS{}.Lstat(t.Started.Program.NextPath())
	if s := t.checkManualInstall(ctx, &v); s.Do != decide.ActNothing {
		return t.Apply(ctx, &v, s)
	}
	analysis := t.nextAnalysis(&v)
	var rollback journal.Rollback
	if v.Run.Kind == tracking.KindRollback {
		rollback = t.nextRollback(&v, analysis)
		analysis = journal.Analysis{}
	}
	t.Started.WatchApply(false)
	if err := t.editJournal(func(j *journal.Journal) {
		j.Analysis = analysis
		j.Escape = journal.Escape{}
		j.Rollback = rollback
		j.Phase, j.NewFile = journal.PhaseReplacing, binfile.StampOf(next)
		if t.c.App.Restart.Overlaps {
			j.Waits = t.Started.BootID
		}
	}); err != nil {
		t.noteInJournal(markAborted(err))
		return nil
	}
	if s, err := t.checkPermission(ctx, v); err != nil {
		return err
	} else if s.Do != decide.ActNothing {
		return t.Apply(ctx, &v, s)
	}
	stopWatchdog, err := t.startWatchdog(ctx)
	if err != nil && ctx.Err() != nil {
		return nil // shutting down; the next start continues
	}
	if err != nil {
		t.noteInJournal(markAborted(err))
		return nil
	}
	err = t.installAndRestart(ctx, v, next)
	// Not deferred: if the application's own code panics, the watchdog has to start the server again.
	stopWatchdog()
	return err
}

// RecheckAfter is the maximum age of the check that the server can start again, at the moment when it is stopped. The
// check is not repeated after a shorter drain, since clients would wait for it.
const RecheckAfter = 2 * time.Second

// installAndRestart drains and stops the application, renames the new binary into place, and starts it. After a failure
// it restores the running binary, and restarts that if the application was already stopped. next describes the prepared
// file. The caller has started the watchdog, if one is needed.
func (t *Turn) installAndRestart(ctx context.Context, v decide.View, next durable.Info) error {
	overlaps := t.c.App.Restart.Overlaps
	rest, err := t.beginInstall(ctx)
	stopped := false
	if err == nil {
		if !t.departure.Drained() {
			if ok, err := t.drain(ctx, &v); !ok {
				return err
			}
			if err := t.renewPermission(ctx, v); err != nil {
				t.Undrain()
				return err
			}
		}
		if time.Since(t.currentRequest().checkedAt) > RecheckAfter {
			if err := t.c.Checker.restartable(ctx, &v.Run); err != nil {
				t.Undrain()
				t.noteInJournal(markAborted(err))
				return nil
			}
		}
		t.announceCut(ctx, &v)
		t.updateBaseline(&v)
		var stopErr error
		stopped = t.c.App.StopsFirst()
		if stopped {
			stopErr = t.stop(ctx, v.Run.ID)
		}
		err = t.prepareRollbackData(ctx, v, stopErr)
	}
	if err == nil {
		// Stop may have taken long, or this process may have been frozen, and the run may be over.
		if expired := t.departure.Lease().Expired(); expired && stopped {
			return t.restartUnchanged(ctx)
		} else if expired {
			v.Local.LeaseExpired = true
			return t.Apply(ctx, &v, v.ReturnPermission(*v.Run.Turn(t.Self)))
		}
		// From here on, a shutdown is handled like a crash: the next start determines how far the turn got.
		if ctx.Err() != nil {
			return nil
		}
		err = t.Binaries.Install(ctx, rest)
	}
	if err != nil && ctx.Err() != nil {
		return nil
	}
	installed := err == nil
	// With a custom Replacer, the next process cannot tell from the files whether the binary was installed.
	if installed && next.Inode == 0 {
		if err := t.editJournal((*journal.Journal).NoteInstalled); err != nil {
			t.Log.Warn("cannot record in the journal that the new binary is installed", "error", err)
		}
	}
	t.Life.Idle() // a hand-over lasts for the whole trial
	if installed && !overlaps && cutoff.InRollback(ctx) {
		defer time.AfterFunc(restartTimeout, t.forceRestart).Stop()
	}
	if err != nil {
		err = fmt.Errorf("install the new binary: %w", err)
	} else if err = t.startNext(ctx); err == nil {
		<-ctx.Done() // something else, such as a supervisor, stops this process
		return nil
	} else if overlaps && (!errors.Is(err, linger.ErrNotStarted) || errors.Is(err, restart.ErrNotReacquired)) {
		return t.recoverFromHandOver(ctx, err)
	} else if ctx.Err() != nil {
		return nil
	}
	if installed && rest != nil { // Restore requires a completed installation
		err = errors.Join(err, t.Binaries.Install(ctx, nil))
	}
	outcome, err := t.undoInstall(ctx, &v, installed, err)
	t.Log.Error("the restart failed", "error", err)
	if !stopped {
		t.noteInJournal(outcome)
		return nil
	}
	err = errors.Join(err, t.editJournal(outcome))
	t.watchRestart(ctx)
	if execErr := t.exec(ctx); execErr != nil {
		return &FatalError{fmt.Errorf("the application was stopped, and neither binary could be started: %w", errors.Join(err, execErr))}
	}
	<-ctx.Done()
	return nil
}

// beginInstall does the part of the installation that is possible while the server still serves, to shorten the pause
// for clients, and returns the rest. It does nothing before a hand-over, in which clients do not wait.
func (t *Turn) beginInstall(ctx context.Context) (rest *swap.HalfCommit, err error) {
	if t.c.App.Restart.Overlaps {
		return nil, nil
	}
	if rest, err = t.Binaries.Advance(ctx); err == nil {
		t.Started.Journal.Precount()
	}
	return rest, err
}

// stop stops the application, and records any aborted work in the journal. While that takes long, it renews the wait in
// this member's turn of run, and ignores failures. Both allow for a Stop hook that closes the record.
func (t *Turn) stop(ctx context.Context, run string) error {
	cut, err := t.departure.Stop(ctx, kindOf(ctx), func(ctx context.Context, w *tracking.Waiting) {
		_, _ = t.Record.EditRun(ctx, run, func(r *tracking.Run) bool {
			own := r.Turn(t.Self)
			if own == nil || own.State != tracking.Restarting {
				return false
			}
			own.Left, own.Since, own.Waiting, r.Waiting = cmp.Or(own.Left, own.Since), time.Now().UTC(), w, nil
			return true
		})
	})
	t.Started.Journal.NoteCut(cut)
	return err
}

// undoInstall restores the running binary at its path after the restart has failed with cause. It returns the journal
// edit that records the failure, and cause joined with any further error.
func (t *Turn) undoInstall(ctx context.Context, v *decide.View, installed bool, cause error) (func(*journal.Journal), error) {
	targetKept := true
	// Install may fail after its rename. A manually installed file is left in place.
	target := archive.Digest(v.Run.Turn(t.Self).Digest)
	if installed || !errors.Is(cause, swap.ErrChanged) && t.Binaries.Installed(ctx, target) {
		// Without this, a crash would make the restored binary look manually installed.
		_ = t.editJournal(func(j *journal.Journal) { j.Trouble = cause.Error() })
		var err error
		if targetKept, err = t.Binaries.Restore(ctx, t.journal().Back); err != nil {
			cause = errors.Join(cause, fmt.Errorf("restore the previous binary: %w", err))
		}
	}
	return func(j *journal.Journal) {
		markAborted(cause)(j)
		if !targetKept {
			j.Kept = nil
		}
	}, cause
}

// startNext starts the binary that was just installed. It first prepares the capture of that binary's output, and
// passes on the connection to the watchdog. In a hand-over, it also lets the new process know that this one stands by.
func (t *Turn) startNext(ctx context.Context) error {
	if t.c.App.Restart.Overlaps {
		defer t.announceWait()()
		ctx = t.markHang(ctx)
	}
	t.trace().Leave()
	if err := t.exec(ctx); err != nil {
		return fmt.Errorf("restart (%s): %w", t.c.App.Restart.Name, err)
	}
	return nil
}

// exec starts the installed binary in place of this process, using the application's restart method. The next
// binary inherits any watchdog.
func (t *Turn) exec(ctx context.Context) error {
	defer t.Started.Watchdog.Hand()()
	t.restarting.Store(true)
	err := t.c.App.Restart.Restart(ctx, t.Started.Program.Path)
	if err != nil {
		t.restarting.Store(false)
	}
	return err
}

// restartUnchanged starts the current binary again, when the application is already stopped but the permission to
// install the new binary has expired. The next process continues the turn from the record.
func (t *Turn) restartUnchanged(ctx context.Context) error {
	t.Log.Warn("restart permission expired while the application was stopping, the new binary is not installed",
		"lease", t.c.RestartLease)
	saveErr := t.editJournal(func(j *journal.Journal) { j.Phase = journal.PhaseClaimed })
	t.watchRestart(ctx)
	if err := t.exec(ctx); err != nil {
		return &FatalError{fmt.Errorf("the application was stopped, and its binary could not be started again: %w", errors.Join(err, saveErr))}
	}
	<-ctx.Done()
	return nil
}

// checkPermission returns a step that relinquishes the permission to restart, if it has expired or this member has
// since become the leader. A leader must transfer leadership before it restarts. Otherwise checkPermission returns the
// zero step.
func (t *Turn) checkPermission(ctx context.Context, v decide.View) (decide.Step, error) {
	var err error
	v.Members, err = t.Record.Members(ctx, &v.Run)
	if err != nil {
		return decide.Step{}, err
	}
	v.Local.LeaseExpired = t.departure.Lease().Expired()
	if own := *v.Run.Turn(t.Self); v.Local.LeaseExpired || v.MustTransferLeadership(own) {
		return v.ReturnPermission(own), nil
	}
	return decide.Step{}, nil
}

// renewPermission restarts the lease on a standalone server's permission to restart, after a drain that may have been
// long. No other member has to agree. It returns tracking.ErrConflict if the run, the membership or the installed
// binary has changed meanwhile.
func (t *Turn) renewPermission(ctx context.Context, v decide.View) error {
	renewed := t.departure.Lease()
	renewed.Sent = time.Now()
	if err := t.permitted(ctx); err != nil {
		return err
	}
	rev, err := t.Record.Revision(ctx)
	if err != nil {
		return err
	}
	v.Members, err = t.Record.Members(ctx, &v.Run)
	if err != nil {
		return err
	}
	changed := rev != v.Rev || !v.Standalone()
	if !changed {
		changed = t.checkManualInstall(ctx, &v).Do != decide.ActNothing // may undo the drain
	}
	if changed {
		return fmt.Errorf("upgrade: the state changed while clients were draining: %w", tracking.ErrConflict)
	}
	t.departure.Hold(renewed)
	return nil
}

// markAborted returns the journal edit for an aborted restart, which makes the turn fail with why.
func markAborted(why error) func(*journal.Journal) {
	return func(j *journal.Journal) { j.Phase, j.Trouble = journal.PhaseClaimed, why.Error() }
}

// noteInJournal applies edit to the journal. If the write fails, it logs a warning, and the change still holds for this
// process.
func (t *Turn) noteInJournal(edit func(*journal.Journal)) {
	if err := t.Started.Journal.Note(edit); err != nil {
		t.Log.Warn("cannot write the journal", "error", err)
	}
}
