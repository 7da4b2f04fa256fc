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
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A FatalError is one after which the server cannot go on: the application is stopped, and no
// binary could be started.
type FatalError struct{ err error }

func (e *FatalError) Error() string { return e.err.Error() }
func (e *FatalError) Unwrap() error { return e.err }

// Restart stops the application, installs the new binary and starts it, once the coordinator has
// permitted that. Whatever can be written earlier comes first: a server that is alone serves until
// then. The order of the steps decides what a crash leaves: see package journal.
func (t *Turn) Restart(ctx context.Context, v decide.View) error {
	if v.Alone() && v.Run.Wish == tracking.Cancel { // its clients have not left yet
		const text = "did not use its permission to restart: the run was cancelled"
		return t.Apply(ctx, v, v.TurnStep(t.Self, tracking.Prepared, text, func(own *tracking.Turn) { own.Asked, own.Answer = "", "" }))
	}
	if err := t.permitted(ctx); err != nil {
		return err
	}
	// The rename installs this file, or none if it is not what Prepare has left.
	next, _ := durable.OS{}.Lstat(t.Started.Program.NextPath())
	if s := t.checkManualInstall(ctx, v); s.Do != decide.ActNothing {
		return t.Apply(ctx, v, s)
	}
	analysis := t.nextAnalysis(v)
	if err := t.editJournal(func(j *journal.Journal) {
		j.Analysis = analysis
		if j.Phase, j.NewFile = journal.PhaseReplacing, binfile.StampOf(next); t.c.App.Restart.Overlaps {
			j.Waits = t.Started.BootID
		}
	}); err != nil {
		t.noteInJournal(markAborted(err))
		return nil
	}
	if s, err := t.checkPermission(ctx, v); err != nil {
		return err
	} else if s.Do != decide.ActNothing {
		return t.Apply(ctx, v, s)
	}
	stopWatchdog, err := t.startWatchdog(ctx)
	if err != nil && ctx.Err() != nil {
		return nil // the server shuts down, and its next start goes on
	}
	if err != nil {
		t.noteInJournal(markAborted(err))
		return nil
	}
	err = t.installAndRestart(ctx, v, next, stopWatchdog)
	// Not deferred: if the application's own code panics, the watchdog has to start the server again.
	stopWatchdog()
	return err
}

// RecheckAfter is how old the check that the server can start again may be when it is stopped.
// After a short drain it is not repeated, since clients wait for it.
const RecheckAfter = 2 * time.Second

// installAndRestart is the part of Restart in which the watchdog stands by, until stopWatchdog.
func (t *Turn) installAndRestart(ctx context.Context, v decide.View, next durable.Info, stopWatchdog func()) error {
	overlaps := t.c.App.Restart.Overlaps
	rest, err := t.beginInstall(ctx)
	stopped := false
	if err == nil {
		if t.currentRequest().undrain == nil {
			if ok, err := t.drain(ctx, v); !ok {
				return err
			}
			if err := t.renewPermission(ctx, v); err != nil {
				t.Undrain()
				return err
			}
		}
		if time.Since(t.currentRequest().checkedAt) > RecheckAfter {
			if err := t.c.Checker.restartable(ctx, v.Run); err != nil {
				t.Undrain()
				t.noteInJournal(markAborted(err))
				return nil
			}
		}
		t.announceCut(ctx, v)
		t.updateBaseline(v)
		var stopErr error
		if stopped = t.c.App.Stop != nil && !overlaps; stopped {
			stopErr = t.stop(ctx, v)
		}
		err = t.prepareRollbackData(ctx, v, stopErr)
	}
	if err == nil {
		// Stop may have taken long, or this process may have been frozen, and the run may be over.
		if expired := t.leaseExpired(); expired && stopped {
			stopWatchdog()
			return t.restartUnchanged(ctx)
		} else if expired {
			v.Local.Stale = true
			return t.Apply(ctx, v, v.Lapse(*v.Run.Turn(t.Self)))
		}
		// A shutdown from here on is like a crash: the next start finds out how far this came.
		if ctx.Err() != nil {
			return nil
		}
		err = t.Binaries.Install(ctx, rest)
	}
	if err != nil && ctx.Err() != nil {
		return nil
	}
	installed := err == nil
	if installed && next.Inode == 0 {
		if err := t.editJournal((*journal.Journal).Placed); err != nil {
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
		<-ctx.Done() // somebody else ends this process
		return nil
	} else if overlaps && (!errors.Is(err, linger.ErrNotStarted) || errors.Is(err, restart.ErrNotReacquired)) {
		return t.recoverFromHandOver(ctx, err)
	} else if ctx.Err() != nil {
		return nil
	}
	if installed && rest != nil { // Restore needs the whole of it done
		err = errors.Join(err, t.Binaries.Install(ctx, nil))
	}
	outcome, err := t.undoInstall(ctx, v, installed, err)
	t.Log.Error("the restart failed", "error", err)
	if !stopped {
		t.noteInJournal(outcome)
		return nil
	}
	if saveErr := t.editJournal(outcome); saveErr != nil {
		err = errors.Join(err, saveErr)
	}
	stopWatchdog()
	if execErr := t.exec(ctx); execErr != nil {
		return &FatalError{fmt.Errorf("the application was stopped, and neither binary could be started: %w", errors.Join(err, execErr))}
	}
	<-ctx.Done()
	return nil
}

// beginInstall does what it can of the installation while the server still serves, and returns the rest.
// If the next process starts beside this one, no client waits, and nothing need be done early.
func (t *Turn) beginInstall(ctx context.Context) (rest *swap.HalfCommit, err error) {
	if t.c.App.Restart.Overlaps {
		return nil, nil
	}
	if rest, err = t.Binaries.Advance(ctx); err == nil {
		t.Started.Ledger.Foresee()
	}
	return rest, err
}

func (t *Turn) stop(ctx context.Context, v decide.View) (err error) {
	app, began, limit := &t.c.App, time.Now(), t.c.App.StopTimeout
	ctx, cancel := context.WithTimeoutCause(ctx, app.StopTimeout, fmt.Errorf("not done within %v", app.StopTimeout))
	defer cancel()
	go t.announceStop(ctx, v)
	if cutoff.InRollback(ctx) {
		limit = t.stopLimit()
		err = cutoff.Call(ctx, limit, app.stop)
	} else {
		err = app.stop(ctx)
	}
	if err != nil {
		t.Log.Warn(stopFailed, "error", err)
	}
	t.Started.Ledger.NoteCut(app.describeStopCut(began, limit, err)) // Stop may have closed the record
	return err
}

// announceStop keeps in the turn that this member waits for its Stop, until ctx is done. A quick Stop writes nothing.
// Failures are ignored: Stop may have closed the record.
func (t *Turn) announceStop(ctx context.Context, v decide.View) {
	now := time.Now().UTC()
	w := &tracking.Waiting{Reason: reasons.Stopping, Member: t.Self, Message: t.Self + " waits for its stop",
		Since: now, Until: now.Add(t.c.App.StopTimeout), Owner: "StopTimeout", Do: "nothing"}
	if end := t.currentRequest().sentAt.Add(t.c.RestartLease).UTC(); end.Before(w.Until.Add(-time.Second)) {
		w.Until, w.Owner = end, "RestartLease, which ends before StopTimeout"
	}
	for pause := 2 * time.Second; wait.For(ctx, pause) == nil; pause = decide.StopRenewal {
		_, _ = t.Record.EditRun(ctx, v.Run.ID, func(r *tracking.Run) bool {
			own := r.Turn(t.Self)
			if own == nil || own.State != tracking.Restarting {
				return false
			}
			own.Left, own.Since, own.Waiting, r.Waiting = cmp.Or(own.Left, own.Since), time.Now().UTC(), w, nil
			return true
		})
	}
}

// undoInstall restores the running binary after the restart has failed with cause. It returns what
// the journal is to say, and cause with any further error.
func (t *Turn) undoInstall(ctx context.Context, v decide.View, installed bool, cause error) (func(*journal.Journal), error) {
	targetKept := true
	// Install may fail after its rename. A file that somebody else has put there stays.
	target := archive.Digest(v.Run.Turn(t.Self).Digest)
	if installed || !errors.Is(cause, swap.ErrChanged) && t.Binaries.Installed(ctx, target) {
		// Without this a crash would make the restored binary look as if it was installed by hand.
		_ = t.editJournal(func(j *journal.Journal) { j.Trouble = cause.Error() })
		var err error
		if targetKept, err = t.Binaries.Restore(ctx, t.journal().Back); err != nil {
			cause = errors.Join(cause, fmt.Errorf("restore the previous binary: %w", err))
		}
	}
	return func(j *journal.Journal) {
		if markAborted(cause)(j); !targetKept {
			j.Kept = nil
		}
	}, cause
}

// startNext starts the binary that was just installed.
func (t *Turn) startNext(ctx context.Context) error {
	if t.c.App.Restart.Overlaps {
		defer t.announceWait()()
	}
	t.trace().Leave()
	defer t.Started.Life.Hand()()
	if err := t.exec(ctx); err != nil {
		return fmt.Errorf("restart (%s): %w", t.c.App.Restart.Name, err)
	}
	return nil
}

// exec replaces this process by whatever binary is at the path, by the application's restart method.
func (t *Turn) exec(ctx context.Context) error {
	t.setRestarting(true)
	err := t.c.App.Restart.Restart(ctx, t.Started.Program.Path)
	if err != nil {
		t.setRestarting(false)
	}
	return err
}

func (t *Turn) setRestarting(restarting bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.restarting = restarting
}

// restartUnchanged starts the running binary again: the application is stopped, and the permission
// to install the new one has expired. The next process finds in the record what becomes of its turn.
func (t *Turn) restartUnchanged(ctx context.Context) error {
	t.Log.Warn("restart permission expired while the application was stopping, the new binary is not installed",
		"lease", t.c.RestartLease)
	saveErr := t.editJournal(func(j *journal.Journal) { j.Phase = journal.PhaseClaimed })
	if err := t.exec(ctx); err != nil {
		return &FatalError{fmt.Errorf("the application was stopped, and its binary could not be started again: %w", errors.Join(err, saveErr))}
	}
	<-ctx.Done()
	return nil
}

// checkPermission returns the step that gives the permission to restart back, if that has expired or
// this member has come to lead since. Otherwise the step is zero.
func (t *Turn) checkPermission(ctx context.Context, v decide.View) (decide.Step, error) {
	var err error
	if v.Members, err = t.Record.Members(ctx, v.Run); err != nil {
		return decide.Step{}, err
	}
	v.Local.Stale = t.leaseExpired()
	if own := *v.Run.Turn(t.Self); v.Local.Stale || v.MustHandOver(own) {
		return v.Lapse(own), nil
	}
	return decide.Step{}, nil
}

// renewPermission is for a server that is alone, after its drain, which may have taken a while. If
// nothing has changed, its lease counts from now: it would ask nobody but itself.
func (t *Turn) renewPermission(ctx context.Context, v decide.View) error {
	now := time.Now()
	if err := t.permitted(ctx); err != nil {
		return err
	}
	rev, err := t.Record.Revision(ctx)
	if err != nil {
		return err
	}
	if v.Members, err = t.Record.Members(ctx, v.Run); err != nil {
		return err
	}
	if rev != v.Rev || !v.Alone() || t.checkManualInstall(ctx, v).Do != decide.ActNothing {
		return fmt.Errorf("upgrade: the state changed while clients were draining: %w", tracking.ErrConflict)
	}
	t.editRequest(func(q *restartRequest) { q.sentAt = now })
	return nil
}

// markAborted is the edit of the journal for a restart that was given up. The turn fails with why.
func markAborted(why error) func(*journal.Journal) {
	return func(j *journal.Journal) { j.Phase, j.Trouble = journal.PhaseClaimed, why.Error() }
}

// noteInJournal makes such an edit. This process goes on, so it holds even if it cannot be written.
func (t *Turn) noteInJournal(edit func(*journal.Journal)) {
	if err := t.Started.Ledger.Note(edit); err != nil {
		t.Log.Warn("cannot write the journal", "error", err)
	}
}
