package decide

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// rollbackOfThree is like three, for a rollback from version 2 to 1. No member holds an archive.
func rollbackOfThree() View {
	v := three()
	v.Run.Kind = tracking.KindRollback
	v.Run.RollbackOf = "Q"
	v.Run.From = "2"
	v.Run.Archive = runstate.Archive{Product: "kvd", Version: "1"}

	v.Local.Digest = "new"
	v.Local.Version = "2"
	v.Local.VerifiedSums = ""
	for _, id := range v.Plan.Members {
		v.report(id, func(r *runstate.Report) {
			r.Program = "new"
			r.Version = "2"
			r.Holds = ""
			r.Checked = &runstate.Checked{Run: "R", Target: "old", Version: "1"}
		})
	}
	return v
}

func TestDecideRollback(t *testing.T) {
	t.Run("grants a turn into the old binary without an archive", func(t *testing.T) {
		step := Next(rollbackOfThree())

		if step.Do != ActSwap || len(step.Run.Turns) != 1 {
			t.Fatalf("step %q with the turns %+v, want a write of one turn", step.Do, step.Run.Turns)
		}
		if turn := step.Run.Turns[0]; turn.Member != "m2" || turn.Digest != "old" {
			t.Errorf("turn of %s into the %s binary, want m2 and the old one", turn.Member, turn.Digest)
		}
	})

	t.Run("skips a member that runs the old binary", func(t *testing.T) {
		v := rollbackOfThree()
		v.report("m2", func(r *runstate.Report) {
			r.Program = "old"
			r.Version = "1"
		})

		step := Next(v)

		if step.Do != ActSwap || len(step.Run.Turns) != 1 || step.Run.Turns[0].Member != "m3" {
			t.Errorf("step %q with the turns %+v, want a write of one turn, for m3", step.Do, step.Run.Turns)
		}
	})

	t.Run("fails before any change if a member cannot roll back", func(t *testing.T) {
		v := rollbackOfThree()
		v.report("m3", func(r *runstate.Report) {
			r.Checked.Reason = "NoPrevious"
			r.Checked.Text = "keeps nothing"
		})

		run := Next(v).Run

		if run.Status != tracking.Failed || run.Reason != "NoPrevious" {
			t.Errorf("the run is %q for %q, want failed for NoPrevious", run.Status, run.Reason)
		}
		if want := "no member was changed"; !strings.Contains(run.FinalState, want) {
			t.Errorf("final message %q, want %q in it", run.FinalState, want)
		}
	})

	t.Run("begins with the checks", func(t *testing.T) {
		v := rollbackOfThree()
		v.report("m1", withoutChecks)

		if got := Next(v).Do; got != ActCheck {
			t.Errorf("step %q, want %q", got, ActCheck)
		}
	})

	t.Run("takes a member's target from its checks", func(t *testing.T) {
		for _, id := range []string{"m1", "m2", "m3"} {
			v := rollbackOfThree()
			v.report(id, func(r *runstate.Report) { r.Checked.Version = "0.9" })

			if got := v.TargetVersion(id); got != "0.9" {
				t.Errorf("target of %s = %q, want 0.9", id, got)
			}
			if got := v.TargetVersion("m4"); got != "1" {
				t.Errorf("target of a member without checks = %q, want the run's version 1", got)
			}
		}
	})
}

// The previous binary is deleted exactly once, after the committed run has ended and all other work is done.
func TestCommitDeletesPreviousBinary(t *testing.T) {
	committed := time.Date(2026, 1, 2, 3, 5, 0, 0, time.UTC)

	for name, c := range map[string]struct {
		edit func(*View)
		want action
	}{
		"finished": {
			edit: func(v *View) {},
			want: ActDeletePrevious,
		},
		"not committed": {
			edit: func(v *View) { v.Run.Committed = time.Time{} },
			want: ActNothing,
		},
		"an old process": {
			edit: func(v *View) { v.Local.OldProcessRunning = true },
			want: ActNothing,
		},
		"done": {
			edit: func(v *View) { v.Local.CommitApplied = true },
			want: ActNothing,
		},
		"done and reported": {
			edit: func(v *View) {
				v.Local.CommitApplied = true
				v.report("m1", func(r *runstate.Report) { r.Previous = "1" })
			},
			want: ActReport,
		},
		"not cleaned up": {
			edit: func(v *View) { v.Local.NeedsCleanup = true },
			want: ActCleanUp,
		},
		"works": {
			edit: func(v *View) {
				v.Run.Status = tracking.Working
				v.Local.CommitApplied = false
				v.Run.Wish = tracking.Pause
			},
			want: ActNothing,
		},
		"failed": {
			edit: func(v *View) { v.Run.Status = tracking.Failed },
			want: ActNothing,
		},
		"removed": {
			edit: func(v *View) { v.Run.Status = tracking.None },
			want: ActDeletePrevious,
		},
		"removed, leftovers": {
			edit: func(v *View) {
				v.Run.Status = tracking.None
				v.Local.StaleBlobs = true
			},
			want: ActSweep,
		},
		"not a member": {
			edit: func(v *View) { v.Members = v.Members[1:] },
			want: ActNothing,
		},
	} {
		v := three()
		v.Run.Status = tracking.Finished
		v.Run.Committed = committed
		v.report("m1", func(r *runstate.Report) { r.Previous = "" })
		c.edit(&v)

		if got := Next(v).Do; got != c.want {
			t.Errorf("%s: step %q, want %q", name, got, c.want)
		}
	}
}

func TestLeavesTroubledRelease(t *testing.T) {
	for name, test := range map[string]struct {
		run  runstate.Run
		want bool
	}{
		"marked":               {runstate.Run{By: "root", Troubled: "R2"}, true},
		"mark of an older run": {runstate.Run{By: "root", Troubled: "R1"}, false},
		"by the bake time":     {runstate.Run{By: ByBakeTime + "not ready)"}, true},
		"by the analysis":      {runstate.Run{By: ByAnalysis}, true},
		"by an operator":       {runstate.Run{By: "root"}, false},
	} {
		test.run.ID, test.run.Kind = "R2", tracking.KindRollback
		if got := LeavesTroubledRelease(&test.run); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// An operator who retries an automatic rollback still leaves a release that has failed.
func TestRetryOfARollbackLeavesTheSameRelease(t *testing.T) {
	for by, troubled := range map[string]bool{ByBakeTime + "not ready)": true, ByAnalysis: true, "root": false} {
		v := rollbackOfThree()
		v.Run.By = by

		for _, id := range []string{"first retry", "second retry"} {
			retry := runstate.Run{ID: id, Kind: tracking.KindRollback, RetryOf: v.Run.ID, From: v.Run.From, By: "root"}
			v.NoteTrouble(&retry, nil)
			if got := LeavesTroubledRelease(&retry); got != troubled {
				t.Errorf("%s of a rollback by %s: troubled is %v", id, by, got)
			}
			v.Run = retry
		}
	}
}
