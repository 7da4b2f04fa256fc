package decide

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// beforeSnapshotTrial is lastTurn without a leader's trial, so that m1 chooses the follower for the snapshot next.
func beforeSnapshotTrial() View {
	v := lastTurn()
	v.Run.Overrides = []string{api.CheckLeaderTrial}
	v.Local.Snapshots = true
	return v
}

func hasWarning(r runstate.Run) bool {
	return slices.ContainsFunc(r.Log, func(l tracking.Line) bool { return l.Type == LineWarning })
}

func TestSnapshotTrialChoosesAFitFollower(t *testing.T) {
	damaged := func(r *runstate.Report) {
		r.Standing = runstate.Standing{Boot: r.Boot, Damaged: "has rejected an entry"}
	}

	for name, c := range map[string]struct {
		edit         func(*View)
		wantFollower string // "" if there is no trial
		wantWarning  bool
	}{
		"all are fit": {
			edit:         func(*View) {},
			wantFollower: "m2",
			wantWarning:  false,
		},
		"one is damaged": {
			edit:         func(v *View) { v.report("m2", damaged) },
			wantFollower: "m3",
			wantWarning:  false,
		},
		"none is fit": {
			edit: func(v *View) {
				v.report("m2", damaged)
				v.report("m3", damaged)
			},
			wantFollower: "",
			wantWarning:  true,
		},
		"the trial is skipped": {
			edit:         func(v *View) { v.Run.Overrides = append(v.Run.Overrides, api.CheckSnapshotTrial) },
			wantFollower: "",
			wantWarning:  false,
		},
	} {
		v := beforeSnapshotTrial()
		c.edit(&v)

		run := Next(v).Run

		turn := run.Turn("m1")
		if turn == nil || turn.Snapshot != c.wantFollower {
			t.Errorf("%s: the turn is %+v, want a snapshot on %q", name, turn, c.wantFollower)
			continue
		}
		chosen := turn.Snapshot != ""
		if waits := v.AwaitsLeader(*turn); waits != chosen {
			t.Errorf("%s: the turn waits = %t, want %t: it waits exactly if a follower was chosen", name, waits, chosen)
		}
		if got := hasWarning(run); got != c.wantWarning {
			t.Errorf("%s: warning = %t, want %t; transcript %+v", name, got, c.wantWarning, run.Log)
		}
	}
}

func TestSnapshotTrialOutcomes(t *testing.T) {
	type effects struct {
		waits  bool // the last voter does not restart yet
		warns  bool // in the transcript
		alarm  bool
		barred bool // a rollback is forbidden
	}

	for outcome, want := range map[SnapshotOutcome]effects{
		"":                 {waits: true},
		SnapshotTaken:      {},
		SnapshotRefused:    {warns: true},
		SnapshotSlow:       {warns: true},
		SnapshotUnverified: {warns: true},
		SnapshotOldDiffers: {warns: true, barred: true},
		SnapshotNewDiffers: {waits: true, alarm: true},
		SnapshotFailed:     {waits: true, alarm: true},
	} {
		// The leader chooses m2, which then reports the outcome.
		v := beforeSnapshotTrial()
		v.Run = Next(v).Run
		v.report("m2", func(r *runstate.Report) {
			r.Snapshot = string(outcome)
			r.SnapshotOf = v.Run.ID
		})

		run := Next(v).Run

		got := effects{
			waits:  slices.ContainsFunc(run.Turns, v.AwaitsLeader),
			warns:  hasWarning(run),
			alarm:  run.Analyzed().Alarm != "",
			barred: RollbackBar(&run) != "",
		}
		if got != want {
			t.Errorf("outcome %q: got %+v, want %+v", outcome, got, want)
		}
	}
}
