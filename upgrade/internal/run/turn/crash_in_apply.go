package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ObserveEscape arms or disarms journal.Escape, and copies its state to v.Local. The escape is for a member whose old
// binary crashes on a log entry from an upgraded leader: while it is armed, the member can install the prepared binary
// at its next start.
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
		if !inTurn { // the turn has ended, or the run is cancelled
			t.noteInJournal(func(j *journal.Journal) { j.Escape = journal.Escape{} })
		}
	case prepared && possible && v.FollowsRelease(): // the old binary follows an upgraded leader, or is about to
		armed := journal.Escape{Armed: true, Analysis: t.nextAnalysis(v)}
		t.noteInJournal(func(j *journal.Journal) { j.Escape = armed })
	}
	t.Started.WatchApply(t.journal().Escape.Armed) // crashes in Apply are counted only while the escape is armed

	// Only a member that has caught up is past the entry on which it crashed.
	caughtUp := t.Health.CaughtUp(ctx, 0)
	escapedInThisRun := saved.Escaped && saved.Run == v.Run.ID
	v.Local.MayCrashAgain = t.journal().Escape.Crashes > 0 && !caughtUp
	v.Local.Escaped = escapedInThisRun && v.Local.OnTrial && caughtUp
}
