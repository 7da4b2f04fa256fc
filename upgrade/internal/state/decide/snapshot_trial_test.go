package decide

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/features"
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

func hasWarning(r tracking.Run) bool {
	return slices.ContainsFunc(r.Log, func(l tracking.Line) bool { return l.Type == LineWarning })
}

func TestSnapshotTrialChoosesAFitFollower(t *testing.T) {
	damaged := func(r *tracking.Report) {
		r.Standing = tracking.Standing{Boot: r.Boot, Damaged: "has rejected an entry"}
	}
	older := func(r *tracking.Report) { r.Features = []string{features.Watch} }
	for name, c := range map[string]struct {
		edit     func(*View)
		follower string
		warns    bool
	}{
		"all are fit":           {func(*View) {}, "m2", false},
		"one is damaged":        {func(v *View) { v.report("m2", damaged) }, "m3", false},
		"one lacks the feature": {func(v *View) { v.report("m2", older) }, "m3", false},
		"none is fit":           {func(v *View) { v.report("m2", damaged); v.report("m3", older) }, "", true},
		"the trial is skipped":  {func(v *View) { v.Run.Overrides = append(v.Run.Overrides, api.CheckSnapshotTrial) }, "", false},
	} {
		v := beforeSnapshotTrial()
		c.edit(&v)
		r := Next(v).Run
		if turn := r.Turn("m1"); turn == nil || turn.Snapshot != c.follower || v.AwaitsLeader(*turn) != (c.follower != "") {
			t.Errorf("%s: the turn is %+v, want a snapshot on %q", name, turn, c.follower)
		}
		if hasWarning(r) != c.warns {
			t.Errorf("%s: the transcript is %+v, want a warning: %v", name, r.Log, c.warns)
		}
	}
}

func TestSnapshotTrialOutcomes(t *testing.T) {
	type effects struct{ waits, warns, alarm, barred bool }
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
		v := beforeSnapshotTrial()
		v.Run = Next(v).Run
		v.report("m2", func(r *tracking.Report) { r.Snapshot, r.SnapshotOf = string(outcome), v.Run.ID })
		r := Next(v).Run
		got := effects{slices.ContainsFunc(r.Turns, v.AwaitsLeader), hasWarning(r), r.Analyzed().Alarm != "", RollbackBar(&r) != ""}
		if got != want {
			t.Errorf("outcome %q: got %+v, want %+v", outcome, got, want)
		}
	}
}
