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
	t.armOrDisarmEscape(v, &saved)
	t.Started.WatchApply(t.journal().Escape.Armed) // crashes in Apply are counted only while the escape is armed

	// Only a member that has caught up is past the entry on which it crashed.
	caughtUp := t.Health.CaughtUp(ctx, 0)
	escapedInThisRun := saved.Escaped && saved.Run == v.Run.ID
	v.Local.MayCrashAgain = t.journal().Escape.Crashes > 0 && !caughtUp
	v.Local.Escaped = escapedInThisRun && v.Local.OnTrial && caughtUp
}

// armOrDisarmEscape arms journal.Escape once this member needs it in its turn, and disarms it when that turn has ended
// or the run is cancelled. saved is the current journal.
func (t *Turn) armOrDisarmEscape(v *decide.View, saved *journal.Journal) {
	own := v.Run.Turn(t.Self)
	claimed := saved.Run == v.Run.ID && saved.Phase == journal.PhaseClaimed
	inTurn := own != nil && claimed && v.Run.Wish != tracking.Cancel

	switch {
	case saved.Escape.Armed && !inTurn:
		t.noteInJournal(func(j *journal.Journal) { j.Escape = journal.Escape{} })
	case !saved.Escape.Armed && inTurn && t.needsEscape(v, own, saved):
		armed := journal.Escape{Armed: true, Analysis: t.nextAnalysis(v)}
		t.noteInJournal(func(j *journal.Journal) { j.Escape = armed })
	}
}

// needsEscape reports whether the old binary may crash on a log entry from an upgraded leader during the turn own, and
// its next start could then install the new binary. saved is the current journal.
func (t *Turn) needsEscape(v *decide.View, own *tracking.Turn, saved *journal.Journal) bool {
	if own.State != tracking.Prepared {
		return false // no binary is ready to be installed
	}
	if saved.Guard == nil {
		return false // automatic rollback is off
	}
	if t.c.Checker.c.Machine.CustomReplacer {
		return false // only the built-in Replacer can install a binary at a start
	}

	// The old binary is at risk if it follows an upgraded Raft leader, or is about to.
	return t.Integrity.SeesRaft() && v.FollowsRelease()
}
