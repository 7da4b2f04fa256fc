package turn

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// CleanUp undoes an abandoned turn: it accepts clients again, deletes the prepared files, and closes the turn in the
// journal. This member must have no active turn.
func (t *Turn) CleanUp(ctx context.Context) error {
	t.Undrain()

	mustClose := t.hasAbandonedTurnToClose()

	t.mu.Lock()
	t.cleanedUp = true
	t.mu.Unlock()

	if err := t.Binaries.Discard(ctx); err != nil {
		// The files of an abandoned turn must be gone before that turn is closed.
		if mustClose || ctx.Err() != nil {
			return fmt.Errorf("upgrade: discard the prepared files: %w", err)
		}

		// There is no turn to close, so the files are only leftovers. The pre-upgrade checks will report them.
		t.Log.Warn("cannot remove leftover files next to the binary", "error", err)
		return nil
	}

	if !mustClose {
		return nil
	}
	return t.editJournal(func(j *journal.Journal) { *j = j.Closed() })
}

// hasAbandonedTurnToClose reports whether the journal has an open turn that CleanUp must close. A turn whose binary is
// on trial stays open, because closing it would end the trial.
func (t *Turn) hasAbandonedTurnToClose() bool {
	phase := t.journal().Phase
	turnIsOpen := phase == journal.PhaseClaimed || phase == journal.PhaseReplacing || phase == journal.PhaseReturning
	return turnIsOpen && !t.Started.OnTrial()
}

// NoteEnded records in the journal which runs have ended, given the current run. Restoring a backup rewinds the record
// but not the journal, so the member can recognize an old run that reappears.
func (t *Turn) NoteEnded(current *runstate.Run) {
	saved := t.journal()
	if saved.Broken != nil || t.Started.Program.Path == "" {
		return // there is no journal to write
	}

	// The journal's own run has ended if the current one has replaced it, as happens while this member is down.
	var ended []string
	replaced := saved.Run != "" && current.ID != "" && saved.Run != current.ID
	if replaced && !saved.HasEnded(saved.Run) {
		ended = append(ended, saved.Run)
	}

	currentIsOver := !current.Started.IsZero() && !current.Ended.IsZero()
	if currentIsOver && !saved.HasEnded(current.ID) {
		ended = append(ended, current.ID)
	}
	if len(ended) == 0 {
		return
	}

	err := t.Started.Journal.Note(func(j *journal.Journal) {
		for _, run := range ended {
			j.NoteEnded(run)
		}
	})
	if err != nil {
		t.Log.Warn("cannot record the end of a run in the journal", "error", err)
	}
}

// Pruner returns the function for staging.Config.Prune, which deletes the old binaries and data copies that no rollback
// can use any more.
func Pruner(set *binaries.Set, data *Data, log Logger) func(context.Context, runstate.Run) {
	return func(ctx context.Context, r runstate.Run) {
		if err := set.Prune(ctx, r); err != nil && ctx.Err() == nil {
			log.Warn("cannot prune the kept binaries", "error", err)
		}
		if err := data.prune(&r); err != nil {
			log.Warn("cannot prune the copies of the data", "error", err)
		}
	}
}
