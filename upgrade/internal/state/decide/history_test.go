package decide

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// What a rollback goes to follows from the history of the cluster, and where that is
// missing, as after a leader of an earlier version, from what the members have.
func TestBackTo(t *testing.T) {
	type has [3][]string // what each member runs, and then what it keeps
	for _, c := range []struct {
		name string
		ran  []string
		has  has
		to   string
	}{
		{"all run the last one", []string{"1", "2"}, has{{"2", "1"}, {"2", "1"}, {"2", "1"}}, "1"},
		{"a release stopped half-way", []string{"1", "2"}, has{{"2", "1"}, {"3", "2", "1"}, {"2", "1"}}, "2"},
		{"another one after that", []string{"1", "2"}, has{{"2", "1"}, {"4", "3", "2", "1"}, {"3", "2"}}, "2"},
		{"a rollback stopped half-way", []string{"1", "2"}, has{{"2", "1"}, {"1", "2"}, {"2", "1"}}, "2"},
		{"one taken back by hand", []string{"1", "2"}, has{{"2", "1"}, {"1"}, {"2", "1"}}, "1"},
		{"one taken back by hand, further", []string{"1", "2"}, has{{"2", "1"}, {"0.9", "1"}, {"2", "1"}}, "1"},
		{"a release stopped half-way, and 2 is lost", []string{"1", "2"}, has{{"2", "1"}, {"3", "1"}, {"2", "1"}}, "2"},
		{"one has lost it", []string{"1", "2"}, has{{"2", "1"}, {"2"}, {"2", "1"}}, "1"},
		{"nothing before", []string{"2"}, has{{"2"}, {"2"}, {"2"}}, ""},
		{"all run one that is not on record", []string{"1", "2"}, has{{"3", "2"}, {"3", "2"}, {"3", "2"}}, "2"},

		{"no history", nil, has{{"2", "1"}, {"2", "1"}, {"2", "1"}}, "1"},
		{"no history, one ran a release that stopped", nil, has{{"3", "1"}, {"3", "2", "1"}, {"3", "1"}}, "1"},
		{"no history, half-way", nil, has{{"2", "1"}, {"1"}, {"1", "0"}}, "1"},
		{"history of what nobody has any more", []string{"0", "1"}, has{{"3", "2"}, {"3", "2"}, {"3", "2"}}, "2"},
	} {
		for turn := range 3 { // whoever is asked
			v := three()
			v.Run.Ran = c.ran
			for i, id := range v.Plan.Members {
				all := c.has[(i+turn)%3]
				v.report(id, func(r *tracking.Report) { r.Version, r.Previous, r.Keeps = all[0], "", all[1:] })
				if id == v.Self {
					v.Local.Version, v.Local.Previous = all[0], ""
				}
			}
			if to := v.BackTo(); to != c.to {
				t.Errorf("%s, asked at another member (%d): back to %q, want %q", c.name, turn, to, c.to)
			}
		}
	}
}

// After a release that stopped half-way the members that have it may be silent: the others
// do not go further back for that.
func TestBackToWhileOneIsSilent(t *testing.T) {
	v := three()
	v.Run.Status, v.Run.Archive.Version, v.Run.Ran = tracking.Failed, "2", []string{"2", "1"} // it was rolled back before
	v.Local.Version, v.Local.Previous = "1", "2"
	v.report("m2", func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
	v.report("m3", func(r *tracking.Report) { r.Version, r.Previous = "1", "2" })
	v.Members[1].Healthy = false
	if to := v.BackTo(); to != "1" {
		t.Errorf("back to %q", to)
	}
	// Where all that answer have it, it is what runs now: the last one left the cluster.
	v.Run.Ran, v.Local.Version, v.Local.Previous = []string{"1", "2"}, "2", "1"
	v.report("m3", func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
	if to := v.BackTo(); to != "1" {
		t.Errorf("all have the release: back to %q", to)
	}
}

// Who has not said yet what it runs does not make of one version two.
func TestBackToWithoutAWord(t *testing.T) {
	v := three()
	v.Run.Ran = []string{"0", "1"}
	v.report("m2", func(r *tracking.Report) { r.Previous = "0" })
	v.report("m3", func(r *tracking.Report) { r.Version = "" })
	if to := v.BackTo(); to != "0" {
		t.Errorf("back to %q", to)
	}
}

// The history has the last two versions, and one that came again once.
func TestRanOnAll(t *testing.T) {
	for _, c := range []struct {
		ran  []string
		now  string
		want []string
	}{
		{nil, "2", []string{"1", "2"}}, // as the members keep it
		{[]string{"2"}, "2", []string{"2"}},
		{[]string{"0", "1"}, "2", []string{"1", "2"}},
		{[]string{"1", "2"}, "2", []string{"1", "2"}},
		{[]string{"1", "2"}, "1", []string{"2", "1"}},
		{[]string{"1", "2"}, "", []string{"1", "2"}}, // they run several
	} {
		v := three()
		v.Run.Ran = c.ran
		for _, id := range v.Plan.Members {
			v.report(id, func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
		}
		v.Local.Version, v.Local.Previous = "2", "1"
		if got := v.historyWith(c.now); !slices.Equal(got, c.want) {
			t.Errorf("%q, then %q on all: %q, want %q", c.ran, c.now, got, c.want)
		}
	}
}

// A version that one member has yet to get has not run on all, whether that answers or
// not: a rollback that is asked for then would go to it.
func TestRanOnAllButOne(t *testing.T) {
	v := three()
	v.Run.Ran = []string{"1"}
	v.Local.Program, v.Local.Version = "new", "2"
	for _, id := range []string{"m1", "m2"} {
		v.done(id)
		v.report(id, func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
	}
	v.Members[2].Healthy = false
	if ran := v.historyWith(v.sharedVersion(v.participantIDs())); !slices.Equal(ran, []string{"1"}) {
		t.Errorf("ran on all: %q", ran)
	}
	if s := v.grant(); s.Run.Turn("m3") != nil || s.Run.Waiting == nil || !slices.Equal(s.Run.Waiting.Because, []string{"m3"}) {
		t.Errorf("m3, which is away, gets a turn: %+v", s.Run)
	}
	if to := v.versionBeforeRun(); to != "1" {
		t.Errorf("back to %q", to)
	}
}

// A member of an earlier version goes back to what it displaced, or stays: if that is
// not the target the rollback ends before anybody is touched.
func TestRollbackNamesWhoGoesElsewhere(t *testing.T) {
	for _, where := range []string{"1.5", ""} {
		v := three()
		v.Run.Kind, v.Run.From, v.Run.Archive = tracking.KindRollback, "2", tracking.Archive{Product: "kvd", Version: "1"}
		v.Local.Program, v.Local.Version = "new", "2"
		for _, id := range v.Plan.Members {
			v.report(id, func(r *tracking.Report) {
				r.Program, r.Version, r.Last = "new", "2", nil
				r.Checked = &tracking.Checked{Run: "R", Target: "old", Version: "1"}
			})
		}
		v.report("m3", func(r *tracking.Report) {
			if r.Checked.Version = where; where == "" {
				r.Checked.Target = r.Program
			}
		})
		if s := Next(v); s.Run.Status != tracking.Failed || s.Run.FailedMember != "m3" || s.Run.Reason != "NoPrevious" || len(s.Run.Turns) > 0 {
			t.Errorf("it goes to %q: %s %s", where, s.Run.Status, s.Run.FinalState)
		}
	}
}
