package statusof

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Actions returns the commands that an operator can use in the state of r. keepsPrevious is true if a commit would
// delete a previous binary, and rollbackChanges if a new rollback would change a member's binary.
func Actions(r *runstate.Run, keepsPrevious, rollbackChanges bool) []string {
	actions := []string{}
	cancelling := r.Wish == tracking.Cancel && r.Status != tracking.None
	if cancelling || r.GoesBack() {
		return actions // a cancellation, or the rollback queued behind it, needs no further command
	}

	paused := r.Wish == tracking.Pause
	if r.Fleet.Halted != "" && !paused { // a paused run gets its resume below
		actions = append(actions, "resume")
	}

	// The command that moves the run on comes first.
	var mayRollBack, mayCommit bool
	switch r.Status {
	case tracking.None:
		actions = append(actions, "stage")
		mayRollBack = rollbackChanges
		mayCommit = keepsPrevious
	case tracking.Staged:
		actions = append(actions, "start")
		mayRollBack = rollbackChanges
	case tracking.Working:
		if paused {
			actions = append(actions, "resume")
		} else {
			actions = append(actions, "pause")
		}
	case tracking.Failed:
		// A run that was restored from a backup must not be retried: it may install a release that was rolled back.
		if r.Reason != reasons.RecordRestored {
			actions = append(actions, "retry")
		}
		mayRollBack = rollbackChanges
	case tracking.Finished:
		// No commit is offered after a rollback that found nothing left to undo.
		undidNothing := r.Kind == tracking.KindRollback && !r.Ended.IsZero() && decide.NoTurnGranted(r)
		mayRollBack = rollbackChanges
		mayCommit = keepsPrevious && !undidNothing
	}

	if mayRollBack {
		actions = append(actions, "rollback")
	}
	if mayCommit {
		actions = append(actions, "commit")
	}
	if r.Status != tracking.None {
		actions = append(actions, "unstage")
	}
	return actions
}
