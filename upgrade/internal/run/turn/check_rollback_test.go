package turn_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Each member's journal determines whether it rolls back, and to which binary.
func TestRollbackTargetFromJournal(t *testing.T) {
	by := func(run, old, now string) *journal.RollbackTarget {
		return &journal.RollbackTarget{Run: run, Old: archive.Digest("d" + old), New: archive.Digest("d" + now),
			OldVersion: old, NewVersion: now}
	}
	rollback := tracking.Run{Kind: tracking.KindRollback, RollbackOf: "R1", From: "2", Archive: tracking.Archive{Version: "1"}}
	same := rollback // from a release with the same version as its predecessor
	same.Archive.Version = "2"
	for _, c := range []struct {
		name string
		run  tracking.Run
		runs string // the running version; its digest is that with the prefix d
		way  *journal.RollbackTarget
		to   string // the target version; "" if the member does not roll back
		why  string
	}{
		{"brought by that run", rollback, "2", by("R1", "1", "2"), "1", ""},
		{"brought by that run, from elsewhere", rollback, "2", by("R1", "0", "2"), "", "runs 2 and keeps 0, not 1"},
		{"brought by another run, by the same step", rollback, "2", by("R0", "1", "2"), "1", ""},
		{"brought by another run, from elsewhere", rollback, "2", by("R0", "0", "2"), "", "runs 2 and keeps 0, not 1"},
		{"installed manually", rollback, "2", nil, "", "runs 2, and does not keep 1"},
		{"replaced manually", rollback, "2", by("R1", "1", "3"), "1", ""},
		{"replaced manually, from elsewhere", rollback, "2", by("R1", "0", "3"), "", "runs 2, and does not keep 1"},
		{"never touched, and keeps an older one", rollback, "1", by("R0", "0", "1"), "", ""},
		{"rolled back locally", rollback, "1", nil, "", ""},
		{"on a version of its own", rollback, "7", by("R0", "6", "7"), "", "runs 7 and keeps 6, not 1"},
		{"on a version of its own, from the target", rollback, "7", by("R0", "1", "7"), "1", ""},
		{"went back already", rollback, "1", by("R2", "2", "1"), "", ""},
		{"same version, brought by that run", same, "2", &journal.RollbackTarget{Run: "R1", Old: "dother", New: "d2",
			OldVersion: "2", NewVersion: "2"}, "2", ""},
		{"same version, not touched", same, "2", by("R0", "1", "2"), "", ""},
	} {
		InBubble(t, c.name, func(t *testing.T) {
			p := NewMachine(t).Boot()
			defer p.End()
			synctest.Wait()
			if err := p.EditJournal(func(j *journal.Journal) { j.Kept = c.way }); err != nil {
				t.Fatal(err)
			}
			v := new(decide.View)
			v.Local.Version = c.runs
			v.Local.Digest = "d" + c.runs
			got, _ := (*Private[*turn.Checker](p.Orchestrator)).ForRollback(t.Context(), v, &c.run, nil)
			// A target is refused too, because its file does not exist.
			if why := strings.TrimPrefix(got.Text, "m1 "); got.Version != c.to || c.to == "" && why != c.why {
				t.Errorf("goes to %q (%s), want %q (%s)", got.Version, why, c.to, c.why)
			}
		})
	}
}
