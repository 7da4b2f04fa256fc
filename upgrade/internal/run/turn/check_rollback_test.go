package turn_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Each member's journal determines whether it rolls back, and to which binary.
func TestRollbackTargetFromJournal(t *testing.T) {
	// The digest of a version is the version with the prefix d.
	upgrade := func(run, from, to string) *journal.RollbackTarget {
		return &journal.RollbackTarget{
			Run:        run,
			Old:        archive.Digest("d" + from),
			New:        archive.Digest("d" + to),
			OldVersion: from,
			NewVersion: to,
		}
	}

	// In every case, the rollback undoes the run R1, which has installed version 2.
	tests := []struct {
		name    string
		target  string                  // the version to which the run rolls back
		running string                  // the member's version
		kept    *journal.RollbackTarget // the last upgrade in the member's journal

		wantVersion string // the version to which the member rolls back; "" if it does not
		wantRefusal string // why it cannot; "" if it already runs the target
	}{
		{
			name:   "brought by that run",
			target: "1", running: "2", kept: upgrade("R1", "1", "2"),
			wantVersion: "1",
		},
		{
			name:   "brought by that run, from elsewhere",
			target: "1", running: "2", kept: upgrade("R1", "0", "2"),
			wantRefusal: "runs 2 and keeps 0, not 1",
		},
		{
			name:   "brought by another run, by the same step",
			target: "1", running: "2", kept: upgrade("R0", "1", "2"),
			wantVersion: "1",
		},
		{
			name:   "brought by another run, from elsewhere",
			target: "1", running: "2", kept: upgrade("R0", "0", "2"),
			wantRefusal: "runs 2 and keeps 0, not 1",
		},
		{
			name:   "installed manually",
			target: "1", running: "2", kept: nil,
			wantRefusal: "runs 2, and does not keep 1",
		},
		{
			name:   "replaced manually",
			target: "1", running: "2", kept: upgrade("R1", "1", "3"),
			wantVersion: "1",
		},
		{
			name:   "replaced manually, from elsewhere",
			target: "1", running: "2", kept: upgrade("R1", "0", "3"),
			wantRefusal: "runs 2, and does not keep 1",
		},
		{
			name:   "never touched, and keeps an older one",
			target: "1", running: "1", kept: upgrade("R0", "0", "1"),
		},
		{
			name:   "rolled back locally",
			target: "1", running: "1", kept: nil,
		},
		{
			name:   "on a version of its own",
			target: "1", running: "7", kept: upgrade("R0", "6", "7"),
			wantRefusal: "runs 7 and keeps 6, not 1",
		},
		{
			name:   "on a version of its own, from the target",
			target: "1", running: "7", kept: upgrade("R0", "1", "7"),
			wantVersion: "1",
		},
		{
			name:   "went back already",
			target: "1", running: "1", kept: upgrade("R2", "2", "1"),
		},

		// R1 has installed a release with the same version as its predecessor.
		{
			name:   "same version, brought by that run",
			target: "2", running: "2",
			kept:        &journal.RollbackTarget{Run: "R1", Old: "dother", New: "d2", OldVersion: "2", NewVersion: "2"},
			wantVersion: "2",
		},
		{
			name:   "same version, not touched",
			target: "2", running: "2", kept: upgrade("R0", "1", "2"),
		},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			proc := NewMachine(t).Boot()
			defer proc.End()
			synctest.Wait()
			must(t, proc.EditJournal(func(j *journal.Journal) { j.Kept = tt.kept }))
			checker := *Private[*turn.Checker](proc.Orchestrator)
			view := new(decide.View)
			view.Local.Version = tt.running
			view.Local.Digest = "d" + tt.running
			rollback := &runstate.Run{
				Kind:       tracking.KindRollback,
				RollbackOf: "R1",
				From:       "2",
				Archive:    runstate.Archive{Version: tt.target},
			}

			got, _ := checker.ForRollback(t.Context(), view, rollback, nil)

			wantEqual(t, "version to roll back to", got.Version, tt.wantVersion)
			if tt.wantVersion == "" { // a target is always refused here, because its file does not exist
				wantEqual(t, "refusal", strings.TrimPrefix(got.Text, "m1 "), tt.wantRefusal)
			}
		})
	}
}
