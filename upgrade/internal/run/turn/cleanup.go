package turn

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// CleanUp undoes an abandoned turn: it accepts clients again, deletes the prepared files, and closes the turn in the
// journal. This member must have no active turn.
func (t *Turn) CleanUp(ctx context.Context) error {
	t.Undrain()
	phase := t.journal().Phase
	unfinished := phase == journal.PhaseClaimed || phase == journal.PhaseReplacing || phase == journal.PhaseReturning
	unfinished = unfinished && !t.Started.OnTrial() // closing the journal would end the trial
	t.mu.Lock()
	t.cleanedUp = true
	t.mu.Unlock()
	err := t.Binaries.Discard(ctx)
	switch {
	case err != nil && ctx.Err() == nil && !unfinished:
		// The files are not from a turn of this member. The checks will report them.
		t.Log.Warn("cannot remove leftover files next to the binary", "error", err)
		return nil
	case err != nil:
		return fmt.Errorf("upgrade: discard the prepared files: %w", err)
	case !unfinished:
		return nil
	}
	return t.editJournal(func(j *journal.Journal) { *j = j.Closed() })
}

// NoteEnded records in the journal which runs have ended, given the current run r. Restoring a backup rewinds the
// record but not the journal, so the member can recognize an old run that reappears.
func (t *Turn) NoteEnded(r *tracking.Run) {
	j := t.journal()
	var ended []string
	if j.Run != "" && r.ID != "" && j.Run != r.ID && !j.HasEnded(j.Run) { // it was replaced while this member was down
		ended = append(ended, j.Run)
	}
	if !r.Started.IsZero() && !r.Ended.IsZero() && !j.HasEnded(r.ID) {
		ended = append(ended, r.ID)
	}
	if len(ended) == 0 || j.Broken != nil || t.Started.Program.Path == "" {
		return
	}
	if err := t.Started.Journal.Note(func(j *journal.Journal) {
		for _, run := range ended {
			j.NoteEnded(run)
		}
	}); err != nil {
		t.Log.Warn("cannot record the end of a run in the journal", "error", err)
	}
}

// Pruner returns the function for staging.Config.Prune, which deletes the old binaries and data copies that no rollback
// can use any more.
func Pruner(set *binaries.Set, data *Data, log Logger) func(context.Context, tracking.Run) {
	return func(ctx context.Context, r tracking.Run) {
		if err := set.Prune(ctx, r); err != nil && ctx.Err() == nil {
			log.Warn("cannot prune the kept binaries", "error", err)
		}
		if err := data.prune(&r); err != nil {
			log.Warn("cannot prune the copies of the data", "error", err)
		}
	}
}
