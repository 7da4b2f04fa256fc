package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A queued rollback is stored in the run that it cancels, and applies to no other run.
func TestQueuedRollback(t *testing.T) {
	noneUpgraded := func(*View) {}
	m2Upgraded := func(v *View) {
		v.report("m2", func(r *runstate.Report) {
			r.Program = "new"
			r.Version = "2"
		})
	}
	cancelled := func(v *View) {
		v.Run.Status = tracking.Failed
		v.Run.Reason = "Cancelled"
	}
	removed := func(v *View) { // by a binary that does not know Run.Back
		back := v.Run.Back
		cancelled(v)
		v.Run = v.Tombstone("").Run
		v.Run.Back = back
	}
	const notBegun tracking.Status = ""

	for name, c := range map[string]struct {
		before, after func(*View)     // the rollback is queued in between
		want          tracking.Status // of the rollback, after the next step
	}{
		"being cancelled": {
			before: m2Upgraded,
			after:  func(v *View) { v.turnOf2(tracking.Rejoining, nil) },
			want:   notBegun,
		},
		"cancelled": {
			before: m2Upgraded,
			after:  cancelled,
			want:   tracking.Working,
		},
		"failed": {
			before: noneUpgraded,
			after: func(v *View) {
				cancelled(v)
				v.Run.Reason = "MemberTimeout"
			},
			want: tracking.Working,
		},
		"nobody upgraded": {
			before: noneUpgraded,
			after:  cancelled,
			want:   tracking.Finished,
		},
		"none upgraded, one unreachable": {
			before: func(v *View) { v.Members[2].Healthy = false },
			after:  cancelled,
			want:   tracking.Finished,
		},
		"one unreachable in a retry": {
			before: func(v *View) {
				v.Members[2].Healthy = false
				v.Run.RetryOf = "Q"
			},
			after: cancelled,
			want:  tracking.Working,
		},
		"none upgraded in a retry": {
			before: func(v *View) { v.Run.RetryOf = "Q" },
			after:  cancelled,
			want:   tracking.Finished,
		},
		"one has not reported in a retry": {
			before: func(v *View) {
				v.report("m3", func(r *runstate.Report) { r.Checked = nil })
				v.Run.RetryOf = "Q"
			},
			after: cancelled,
			want:  tracking.Working,
		},
		"cancelled, another leads": {
			before: m2Upgraded,
			after: func(v *View) {
				cancelled(v)
				v.lead("m3")
			},
			want: notBegun,
		},
		"carried along": {
			before: m2Upgraded,
			after: func(v *View) {
				removed(v)
				v.Run.ID = "T"
			},
			want: notBegun,
		},
		"cancelled, carried into it": {
			before: m2Upgraded,
			after: func(v *View) {
				cancelled(v)
				v.Run.Wish = ""
				v.Run.ID = "T"
			},
			want: notBegun,
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := three()
			c.before(&v)
			queued, err := v.QueueRollback(runstate.Back{Run: "S", By: "jane", Rules: v.Plan.Rules})
			if err != nil {
				t.Fatal(err)
			}
			v.Run = queued
			c.after(&v)

			run := Next(v).Run

			if c.want == notBegun {
				if run.ID == "S" {
					t.Errorf("the rollback is %s, want it not to begin", run.Status)
				}
				return
			}

			type summary struct {
				id, kind, of, from, to, by string
				status                     tracking.Status
			}
			got := summary{
				id: run.ID, kind: run.Kind, of: run.RollbackOf, from: run.From, to: run.Archive.Version, by: run.By,
				status: run.Status,
			}
			want := summary{
				id:     "S",
				kind:   tracking.KindRollback,
				of:     "R",
				from:   "2",
				to:     "1",
				by:     "jane",
				status: c.want,
			}
			if got != want {
				t.Errorf("run %+v, want %+v", got, want)
			}
			if run.GoesBack() {
				t.Errorf("the rollback has queued %+v, want nothing", run.Back)
			}
		})
	}
}

// A queued rollback targets the last version that ran on all members before the run.
func TestQueuedRollbackTarget(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*View)
		want string
	}{
		"nobody upgraded": {
			edit: func(*View) {},
			want: "1",
		},
		"none upgraded, one version unknown": {
			edit: func(v *View) {
				v.Run.Ran = []string{"0", "1"}
				v.report("m3", func(r *runstate.Report) { r.Version = "" })
			},
			want: "1",
		},
		"half-way": {
			edit: func(v *View) {
				v.Run.Ran = []string{"0", "1"}
				v.report("m2", func(r *runstate.Report) { r.Version = "2" })
			},
			want: "1",
		},
		"all upgraded, and not finished": {
			edit: func(v *View) {
				v.Run.Ran = []string{"0", "1"}
				v.Local.Version = "2"
				for id := range v.Reports {
					v.report(id, func(r *runstate.Report) {
						r.Version = "2"
						r.Previous = "1"
					})
				}
			},
			want: "1",
		},
		"its rollback was cancelled, but had reached all": {
			edit: func(v *View) { v.Run.Ran = []string{"1", "2"} },
			want: "1",
		},
		"another build of it": {
			edit: func(v *View) {
				v.Run.Ran = []string{"0", "1"}
				v.Run.Archive.Version = "1"
				v.report("m2", func(r *runstate.Report) { r.Previous = "0" })
			},
			want: "1",
		},
	} {
		v := three()
		c.edit(&v)

		run, err := v.QueueRollback(runstate.Back{Run: "S"})

		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if run.Back.To != c.want || run.Wish != tracking.Cancel {
			t.Errorf("%s: target %q, wish %q; want %q, %q", name, run.Back.To, run.Wish, c.want, tracking.Cancel)
		}
	}
}
