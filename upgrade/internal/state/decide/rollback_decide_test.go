package decide

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A rollback needs no archive. It skips members that already run the old binary, and fails before any change if a
// member cannot roll back.
func TestDecideRollback(t *testing.T) {
	back := func() View {
		v := three()
		v.Run.Kind = tracking.KindRollback
		v.Run.RollbackOf = "Q"
		v.Run.From = "2"
		v.Run.Archive = tracking.Archive{Product: "kvd", Version: "1"}
		v.Local.Digest = "new"
		v.Local.Version = "2"
		v.Local.VerifiedSums = ""
		for _, id := range v.Plan.Members {
			v.report(id, func(r *tracking.Report) {
				r.Program = "new"
				r.Version = "2"
				r.Holds = ""
				r.Checked = &tracking.Checked{Run: "R", Target: "old", Version: "1"}
			})
		}
		return v
	}
	v := back()
	if s := Next(v); s.Do != ActSwap || len(s.Run.Turns) != 1 || s.Run.Turns[0].Member != "m2" || s.Run.Turns[0].Digest != "old" {
		t.Errorf("%s %+v", s.Do, s.Run.Turns)
	}
	v.report("m2", func(r *tracking.Report) { r.Program, r.Version = "old", "1" })
	if s := Next(v); s.Do != ActSwap || len(s.Run.Turns) != 1 || s.Run.Turns[0].Member != "m3" {
		t.Errorf("m2 ran the old one before: %s %+v", s.Do, s.Run.Turns)
	}
	v = back()
	v.report("m3", func(r *tracking.Report) { r.Checked.Reason, r.Checked.Text = "NoPrevious", "keeps nothing" })
	if s := Next(v); s.Run.Status != tracking.Failed || s.Run.Reason != "NoPrevious" || !strings.Contains(s.Run.FinalState, "no member was changed") {
		t.Errorf("m3 cannot: %+v", s.Run)
	}
	v = back()
	v.report("m1", func(r *tracking.Report) { r.Checked = nil })
	if s := Next(v); s.Do != ActCheck {
		t.Errorf("not looked at yet: %s", s.Do)
	}
	for _, id := range v.Plan.Members {
		v = back()
		v.report(id, func(r *tracking.Report) { r.Checked.Version = "0.9" })
		if v.TargetVersion(id) != "0.9" || v.TargetVersion("m4") != "1" {
			t.Errorf("%s goes to %s", id, v.TargetVersion(id))
		}
	}
}

// The previous binary is deleted exactly once, after the committed run has ended and all other work is done.
func TestCommitDeletesPreviousBinary(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 5, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		edit func(*View)
		want action
	}{
		"finished":       {func(v *View) {}, ActDeletePrevious},
		"not committed":  {func(v *View) { v.Run.Committed = time.Time{} }, ActNothing},
		"an old process": {func(v *View) { v.Local.OldProcessRunning = true }, ActNothing},
		"done":           {func(v *View) { v.Local.CommitApplied = true }, ActNothing},
		"done and reported": {func(v *View) {
			v.Local.CommitApplied = true
			v.report("m1", func(r *tracking.Report) { r.Previous = "1" })
		}, ActReport},
		"not cleaned up": {func(v *View) { v.Local.NeedsCleanup = true }, ActCleanUp},
		"works": {func(v *View) {
			v.Run.Status = tracking.Working
			v.Local.CommitApplied = false
			v.Run.Wish = tracking.Pause
		}, ActNothing},
		"failed":             {func(v *View) { v.Run.Status = tracking.Failed }, ActNothing},
		"removed":            {func(v *View) { v.Run.Status = tracking.None }, ActDeletePrevious},
		"removed, leftovers": {func(v *View) { v.Run.Status = tracking.None; v.Local.StaleBlobs = true }, ActSweep},
		"not a member":       {func(v *View) { v.Members = v.Members[1:] }, ActNothing},
	} {
		v := three()
		v.Run.Status = tracking.Finished
		v.Run.Committed = at
		v.report("m1", func(r *tracking.Report) { r.Previous = "" })
		c.edit(&v)
		if s := Next(v); s.Do != c.want {
			t.Errorf("%s: %q, want %q", name, s.Do, c.want)
		}
	}
}
