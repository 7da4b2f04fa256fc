package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ObserveEscape arms journal.Escape before this member follows an upgraded leader with its binary prepared, and disarms
// it if the turn ends or the run is cancelled. While it is armed, a member whose old binary crashes on an entry of that
// leader's log can install the prepared binary at its next start.
func (t *Turn) ObserveEscape(ctx context.Context, v *decide.View) {
	saved := t.journal()
	own := v.Run.Turn(t.Self)
	claimed := saved.Run == v.Run.ID && saved.Phase == journal.PhaseClaimed
	inTurn := own != nil && claimed && v.Run.Wish != tracking.Cancel
	prepared := inTurn && own.State == tracking.Prepared

	// Only the built-in Replacer can install a binary at a start.
	possible := saved.Guard != nil && t.Integrity.SeesRaft() && !t.c.Checker.c.Machine.CustomReplacer

	switch {
	case saved.Escape.Armed:
		if !inTurn {
			t.noteInJournal(func(j *journal.Journal) { j.Escape = journal.Escape{} })
		}
	case prepared && possible && v.FollowsRelease():
		armed := journal.Escape{Armed: true, Analysis: t.nextAnalysis(v)}
		t.noteInJournal(func(j *journal.Journal) { j.Escape = armed })
	}
	t.Started.WatchApply(t.journal().Escape.Armed)

	// Only a member that has caught up is past the entry on which it crashed.
	caughtUp := t.Health.CaughtUp(ctx, 0)
	escapedInThisRun := saved.Escaped && saved.Run == v.Run.ID
	v.Local.MayCrashAgain = t.journal().Escape.Crashes > 0 && !caughtUp
	v.Local.Escaped = escapedInThisRun && v.Local.OnTrial && caughtUp
}
