package upgrade

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
	"github.com/leaderlast/leaderlast/upgrade/internal/swap"
)

// ask asks for the restart. The clients of a member leave before that, and are let in again
// while somebody else refuses it. A server alone answers itself: its clients leave when
// all else is done (leave).
func (o *Orchestrator) ask(ctx context.Context, v decide.View) error {
	if !v.Local.Drained {
		// The checks of the run may be hours old, and nothing is stopped yet.
		var no *Refusal
		if errors.As(o.prereqs(nil, v.Run.Overrides).Restartable(ctx), &no) {
			return o.swapView(ctx, v, v.FailTurn(*v.Run.Turn(o.self), no.Reason, "was not restarted: "+no.Message))
		}
		o.remember(func(m *memory) { m.startable = time.Now() })
		if v.Alone() {
			o.remember(func(m *memory) { m.drained = true })
		} else if ok, err := o.drain(ctx, v); !ok {
			return err
		}
	}
	nonce, asked := guard.NewID(8), time.Now()
	r := v.Draft()
	n := r.Turn(o.self)
	n.Asked, n.Answer = nonce, ""
	if g := o.journal().Guard; g != nil {
		n.Confirm = g.Confirm
	}
	err := o.record.Swap(ctx, v, r)
	if err != nil {
		return err
	}
	o.remember(func(m *memory) { m.nonce, m.asked = nonce, asked })
	return nil
}

// drain makes the clients leave. If they do not, ok is false, and the turn tries again or
// has failed.
func (o *Orchestrator) drain(ctx context.Context, v decide.View) (ok bool, err error) {
	undo := func() {}
	if o.c.Drain != nil && !o.c.Restart.Overlaps {
		drain, cancel := context.WithTimeoutCause(ctx, o.c.DrainTimeout, fmt.Errorf("requests did not end within %v", o.c.DrainTimeout))
		u, err := o.c.Drain(drain)
		cancel()
		if err != nil {
			if ctx.Err() != nil {
				return false, err
			}
			o.undrain()
			t := *v.Run.Turn(o.self)
			if t.Attempt >= decide.MaxAttempts {
				return false, o.swapView(ctx, v, v.FailTurn(t, "DrainFailed", "could not let its clients finish: "+err.Error()))
			}
			s := v.TurnStep(o.self, tracking.Prepared, "clients did not finish, tries again: "+err.Error(), func(n *tracking.Turn) {
				n.Attempt++
				n.Asked, n.Answer = "", ""
			})
			return false, o.swapView(ctx, v, s)
		}
		if u != nil {
			undo = u
		}
	}
	o.remember(func(m *memory) { m.drained, m.undo = true, undo })
	return true, nil
}

// haveLeft reports whether the clients were made to leave.
func (o *Orchestrator) haveLeft() (yes bool) {
	o.remember(func(m *memory) { yes = m.undo != nil })
	return yes
}

// leave stops the host, puts the new program in place and starts it. It was
// granted; the file and the process differ from the rename to Restart. Whatever has to be
// on the disk and can be there before comes first: a server alone serves until then.
func (o *Orchestrator) leave(ctx context.Context, v decide.View) error {
	overlaps := o.c.Restart.Overlaps
	if v.Alone() && v.Run.Wish == tracking.Cancel { // its clients are still there
		return o.swapView(ctx, v, v.TurnStep(o.self, tracking.Prepared, "let the permission to restart lapse: the run was cancelled", func(n *tracking.Turn) {
			n.Asked, n.Answer = "", ""
		}))
	}
	// The rename puts this file in place, or, if it is not what Prepare made, none.
	next, _ := durable.OS{}.Lstat(o.started.Program.NextPath())
	if s := o.replacedMeanwhile(ctx, v); s.Do != decide.ActNothing {
		return o.swapView(ctx, v, s)
	}
	if err := o.journalize(func(j *journal.Journal) {
		if j.Phase, j.NewFile = journal.PhaseReplacing, program.StampOf(next); overlaps {
			j.Waits = o.started.BootID
		}
	}); err != nil {
		o.abortRestart(recordAbort(err))
		return nil
	}
	if s, err := o.lastLook(ctx, v); err != nil {
		return err
	} else if s.Do != decide.ActNothing {
		return o.swapView(ctx, v, s)
	}
	unwatch, err := o.watched(ctx)
	if err != nil && ctx.Err() != nil {
		return nil // asked to end: the next start goes on
	}
	if err != nil {
		o.abortRestart(recordAbort(err))
		return nil
	}
	err = o.depart(ctx, v, next, unwatch)
	// Not deferred: where the host's own code panics, the watcher has to start the server again.
	unwatch()
	return err
}

// recheckAfter is how old the check that the server can start again may be when it is stopped.
// After a short drain it is not repeated, since clients wait for it.
const recheckAfter = 2 * time.Second

// depart is the part of leave in which a watcher stands by, until unwatch is called.
func (o *Orchestrator) depart(ctx context.Context, v decide.View, next durable.Info, unwatch func()) error {
	path, overlaps := o.started.Program.Path, o.c.Restart.Overlaps
	half, err := o.advance(ctx)
	stopped := false
	if err == nil {
		if !o.haveLeft() {
			if ok, err := o.drain(ctx, v); !ok {
				return err
			}
			if err := o.lookAgain(ctx, v); err != nil {
				o.undrain()
				return err
			}
		}
		var checked time.Time
		if o.remember(func(m *memory) { checked = m.startable }); time.Since(checked) > recheckAfter {
			if err := o.prereqs(nil, v.Run.Overrides).Restartable(ctx); err != nil {
				o.undrain()
				o.abortRestart(recordAbort(err))
				return nil
			}
		}
		var unstopped error
		if o.c.Stop != nil && !overlaps {
			stopped = true
			stop, cancel := context.WithTimeoutCause(ctx, o.c.StopTimeout, fmt.Errorf("not done within %v", o.c.StopTimeout))
			if unstopped = o.c.Stop(stop); unstopped != nil {
				o.c.Logger.Warn("stop before the restart", "error", unstopped)
			}
			cancel()
		}
		err = o.data.leave(v, overlaps, unstopped)
	}
	if err == nil {
		if late := o.late(); late && stopped {
			unwatch()
			return o.startAgain(ctx, path)
		} else if late {
			v.Local.Stale = true
			return o.swapView(ctx, v, v.Lapse(*v.Run.Turn(o.self)))
		}
		// Who is asked to end meanwhile ends, as if the process had died: the next start finds
		// out how far it came, and goes on from there.
		if ctx.Err() != nil {
			return nil
		}
		err = o.binaries.Install(ctx, half)
	}
	if err != nil && ctx.Err() != nil {
		return nil
	}
	committed := err == nil
	if committed && next.Inode == 0 {
		if err := o.journalize((*journal.Journal).Placed); err != nil {
			o.c.Logger.Warn("note that the new program is in place", "error", err)
		}
	}
	if err != nil {
		err = fmt.Errorf("put the new program in place: %w", err)
	} else if err = o.restart(ctx, path); err == nil {
		<-ctx.Done() // somebody ends this process
		return nil
	} else if overlaps {
		return o.fallBack(ctx, err)
	} else if ctx.Err() != nil {
		return nil
	}
	if committed && half != nil { // what is put back now needs all of it
		err = errors.Join(err, o.binaries.Install(ctx, nil))
	}
	// A Commit may fail after its rename. What somebody else put there stays.
	kept := true // what was kept before is still there to go back to
	if committed || !errors.Is(err, ErrChanged) && o.binaries.Installed(ctx, archive.Digest(v.Run.Turn(o.self).Digest)) {
		// Should this process die before it has said why, the old program was not put back by hand.
		_ = o.journalize(func(j *journal.Journal) { j.Trouble = err.Error() })
		var back error
		if kept, back = o.binaries.Restore(ctx, v.Run.Kind == tracking.KindRollback); back != nil {
			err = errors.Join(err, fmt.Errorf("put the old program back: %w", back))
		}
	}
	given := func(j *journal.Journal) {
		recordAbort(err)(j)
		if !kept {
			j.Kept = nil
		}
	}
	o.c.Logger.Error("the restart failed", "error", err)
	if !stopped {
		o.abortRestart(given)
		return nil
	}
	if saved := o.journalize(given); saved != nil {
		err = errors.Join(err, saved)
	}
	unwatch()
	if again := o.startOver(ctx, path); again != nil {
		return &deadError{fmt.Errorf("the host was stopped, and neither program could be started: %w", errors.Join(err, again))}
	}
	<-ctx.Done()
	return nil
}

// advance makes what can be made of the replacement while the server still serves. half is
// nil where all of it is still to be made: a Replacer of the host's own has one Commit, and
// nobody waits while the next program starts beside this one. The first start of that one
// makes the rename durable when it counts itself, before it opens anything (Store.Count);
// where the journal lies elsewhere it would not.
func (o *Orchestrator) advance(ctx context.Context) (half *swap.HalfCommit, err error) {
	if o.c.Restart.Overlaps {
		return nil, nil
	}
	if half, err = o.binaries.Advance(ctx); err == nil {
		o.started.Ledger.Foresee()
	}
	return half, err
}

func (o *Orchestrator) restart(ctx context.Context, path string) error {
	if o.c.Restart.Overlaps {
		defer o.announceWait()()
	}
	defer o.started.Life.Hand()()
	if err := o.startOver(ctx, path); err != nil {
		return fmt.Errorf("restart (%s): %w", o.c.Restart.Name, err)
	}
	return nil
}

// startOver replaces this process by the program at path.
func (o *Orchestrator) startOver(ctx context.Context, path string) error {
	o.remember(func(m *memory) { m.restarts = true })
	err := o.c.Restart.Restart(ctx, path)
	if err != nil {
		o.remember(func(m *memory) { m.restarts = false })
	}
	return err
}

// late reports whether the permission to restart has lapsed: Stop may have taken
// long, or this process may have stood still in it, and the run may be over.
func (o *Orchestrator) late() (late bool) {
	o.remember(func(m *memory) { late = m.stale(o.c.RestartLease) })
	return late
}

// startAgain starts the program that runs now once more: the host was stopped,
// and the new program may not be put in place any more. The next process finds in
// the record what becomes of its turn.
func (o *Orchestrator) startAgain(ctx context.Context, path string) error {
	o.c.Logger.Warn("the permission to restart lapsed while the host was stopped: the new program is not put in place", "lease", o.c.RestartLease)
	saved := o.journalize(func(j *journal.Journal) { j.Phase = journal.PhaseClaimed })
	if err := o.startOver(ctx, path); err != nil {
		return &deadError{fmt.Errorf("the host was stopped, and its program could not be started again: %w", errors.Join(err, saved))}
	}
	<-ctx.Done()
	return nil
}

// lastLook makes sure, right before there is no way back, that the permission to
// restart still holds: leadership may have come here since it was given.
func (o *Orchestrator) lastLook(ctx context.Context, v decide.View) (decide.Step, error) {
	var err error
	if v.Members, err = o.record.Members(ctx, v.Run); err != nil {
		return decide.Step{}, err
	}
	o.remember(func(m *memory) { v.Local.Stale = m.stale(o.c.RestartLease) })
	if t := *v.Run.Turn(o.self); v.Local.Stale || v.MustHandOver(t) {
		return v.Lapse(t), nil
	}
	return decide.Step{}, nil
}

// lookAgain makes sure that a server alone may still be replaced once its clients have left,
// which may have taken a while. If nothing has changed its permission counts from now on:
// it would ask nobody but itself.
func (o *Orchestrator) lookAgain(ctx context.Context, v decide.View) error {
	now := time.Now()
	rev, err := o.record.Revision(ctx)
	if err != nil {
		return err
	}
	if v.Members, err = o.record.Members(ctx, v.Run); err != nil {
		return err
	}
	if rev != v.Rev || !v.Alone() || o.replacedMeanwhile(ctx, v).Do != decide.ActNothing {
		return fmt.Errorf("upgrade: something has changed while clients left: %w", tracking.ErrConflict)
	}
	o.remember(func(m *memory) { m.asked = now })
	return nil
}

// recordAbort notes why a restart was given up.
func recordAbort(why error) func(*journal.Journal) {
	return func(j *journal.Journal) { j.Phase, j.Trouble = journal.PhaseClaimed, why.Error() }
}

// abortRestart notes why the restart was given up; the turn fails with it. This process
// goes on, so that it knows by itself if the journal cannot be written.
func (o *Orchestrator) abortRestart(given func(*journal.Journal)) {
	if err := o.started.Ledger.Note(given); err != nil {
		o.c.Logger.Warn("write the journal", "error", err)
	}
}

// undrain lets clients in again.
func (o *Orchestrator) undrain() {
	o.remember(func(m *memory) {
		if m.undo != nil {
			m.undo()
		}
		m.undo, m.drained, m.nonce = nil, false, ""
	})
}

func (o *Orchestrator) journal() journal.Journal { return o.started.Ledger.Now() }

func (o *Orchestrator) journalize(edit func(*journal.Journal)) error {
	return o.started.Ledger.Edit(edit)
}

// tidy lets clients in again and forgets what was prepared: no turn of this
// member is in flight any more.
func (o *Orchestrator) tidy(ctx context.Context) error {
	o.undrain()
	phase := o.journal().Phase
	unfinished := phase == journal.PhaseClaimed || phase == journal.PhaseReplacing || phase == journal.PhaseReturning
	unfinished = unfinished && !o.started.OnTrial() // to close the journal would confirm the program
	o.remember(func(m *memory) { m.tidied = true })
	err := o.binaries.Discard(ctx)
	switch {
	case err != nil && ctx.Err() == nil && !unfinished:
		// Whatever is in the way is not of a turn of ours; the prerequisites name it.
		o.c.Logger.Warn("sweep beside the program", "error", err)
		return nil
	case err != nil:
		return fmt.Errorf("upgrade: discard what was prepared: %w", err)
	case !unfinished:
		return nil
	}
	return o.journalize(func(j *journal.Journal) { *j = j.Closed() })
}
