package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ObserveEscape arms journal.Escape before this member follows an upgraded leader with its binary prepared, and disarms
// it if the turn ends or the run is cancelled. Only the built-in Replacer can install a binary at a start.
func (t *Turn) ObserveEscape(ctx context.Context, v *decide.View) {
	j := t.journal()
	own := v.Run.Turn(t.Self)
	inTurn := own != nil && j.Run == v.Run.ID && j.Phase == journal.PhaseClaimed && v.Run.Wish != tracking.Cancel
	possible := j.Guard != nil && t.Integrity.SeesRaft() && !t.c.Checker.c.Machine.CustomReplacer
	switch {
	case j.Escape.Armed && !inTurn:
		t.noteInJournal(func(j *journal.Journal) { j.Escape = journal.Escape{} })
	case !j.Escape.Armed && inTurn && possible && own.State == tracking.Prepared && v.FollowsRelease():
		next := t.nextAnalysis(v)
		t.noteInJournal(func(j *journal.Journal) { j.Escape = journal.Escape{Armed: true, Analysis: next} })
	}
	t.Started.WatchApply(t.journal().Escape.Armed)
	caughtUp := t.Health.CaughtUp(ctx, 0)
	v.Local.MayCrashAgain = t.journal().Escape.Crashes > 0 && !caughtUp
	v.Local.Escaped = j.Escaped && j.Run == v.Run.ID && v.Local.OnTrial && caughtUp
}
