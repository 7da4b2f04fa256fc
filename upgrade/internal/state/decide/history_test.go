package decide

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// The rollback target follows from the cluster's version history. If that is missing, as after an older leader, it
// follows from the members' binaries.
func TestTargetFromHistory(t *testing.T) {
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
		{"one downgraded manually", []string{"1", "2"}, has{{"2", "1"}, {"1"}, {"2", "1"}}, "1"},
		{"one downgraded further manually", []string{"1", "2"}, has{{"2", "1"}, {"0.9", "1"}, {"2", "1"}}, "1"},
		{"a release stopped half-way, and 2 is lost", []string{"1", "2"}, has{{"2", "1"}, {"3", "1"}, {"2", "1"}}, "2"},
		{"one has lost it", []string{"1", "2"}, has{{"2", "1"}, {"2"}, {"2", "1"}}, "1"},
		{"nothing before", []string{"2"}, has{{"2"}, {"2"}, {"2"}}, ""},
		{"all run one that is not on record", []string{"1", "2"}, has{{"3", "2"}, {"3", "2"}, {"3", "2"}}, "2"},

		{"no history", nil, has{{"2", "1"}, {"2", "1"}, {"2", "1"}}, "1"},
		{"no history, one ran a release that stopped", nil, has{{"3", "1"}, {"3", "2", "1"}, {"3", "1"}}, "1"},
		{"no history, half-way", nil, has{{"2", "1"}, {"1"}, {"1", "0"}}, "1"},
		{"history of deleted binaries", []string{"0", "1"}, has{{"3", "2"}, {"3", "2"}, {"3", "2"}}, "2"},
	} {
		for turn := range 3 { // every member gives the same answer
			v := three()
			v.Run.Ran = c.ran
			for i, id := range v.Plan.Members {
				all := c.has[(i+turn)%3]
				v.report(id, func(r *tracking.Report) { r.Version, r.Previous, r.Keeps = all[0], "", all[1:] })
				if id == v.Self {
					v.Local.Version = all[0]
					v.Local.Previous = ""
				}
			}
			if to := v.TargetFromHistory(); to != c.to {
				t.Errorf("%s, asked at another member (%d): back to %q, want %q", c.name, turn, to, c.to)
			}
		}
	}
}

// After a partial upgrade, the upgraded members may be unreachable. That must not move the target one version further
// back.
func TestTargetWithUnreachableMember(t *testing.T) {
	v := three()
	v.Run.Status, v.Run.Archive.Version, v.Run.Ran = tracking.Failed, "2", []string{"2", "1"} // rolled back earlier
	v.Local.Version = "1"
	v.Local.Previous = "2"
	v.report("m2", func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
	v.report("m3", func(r *tracking.Report) { r.Version, r.Previous = "1", "2" })
	v.Members[1].Healthy = false
	if to := v.TargetFromHistory(); to != "1" {
		t.Errorf("back to %q", to)
	}
	// If all reachable members run the release, it is the current version: the last old member has left.
	v.Run.Ran = []string{"1", "2"}
	v.Local.Version = "2"
	v.Local.Previous = "1"
	v.report("m3", func(r *tracking.Report) { r.Version, r.Previous = "2", "1" })
	if to := v.TargetFromHistory(); to != "1" {
		t.Errorf("all have the release: back to %q", to)
	}
}

// A member that has not reported its version does not count as running a different one.
func TestTargetWithUnreportedVersion(t *testing.T) {
	v := three()
	v.Run.Ran = []string{"0", "1"}
	v.report("m2", func(r *tracking.Report) { r.Previous = "0" })
	v.report("m3", func(r *tracking.Report) { r.Version = "" })
	if to := v.TargetFromHistory(); to != "0" {
		t.Errorf("back to %q", to)
	}
}

// The history holds the last two versions, without duplicates.
func TestRanOnAll(t *testing.T) {
	for _, c := range []struct {
		ran  []string
		now  string
		want []string
	}{
		{nil, "2", []string{"1", "2"}}, // derived from the members' previous binaries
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
		v.Local.Version = "2"
		v.Local.Previous = "1"
		if got := v.historyWith(c.now); !slices.Equal(got, c.want) {
			t.Errorf("%q, then %q on all: %q, want %q", c.ran, c.now, got, c.want)
		}
	}
}

// A version that one member still lacks has not run on all members, even if that member is unreachable. Otherwise it
// would become the rollback target.
func TestRanOnAllButOne(t *testing.T) {
	v := three()
	v.Run.Ran = []string{"1"}
	v.Local.Digest = "new"
	v.Local.Version = "2"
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

// An older library version rolls back to the binary that it replaced, or not at all. If that misses the target, the
// rollback fails before any member is changed.
func TestRollbackNamesMemberWithOtherTarget(t *testing.T) {
	for _, where := range []string{"1.5", ""} {
		v := three()
		v.Run.Kind = tracking.KindRollback
		v.Run.From = "2"
		v.Run.Archive = tracking.Archive{Product: "kvd", Version: "1"}
		v.Local.Digest = "new"
		v.Local.Version = "2"
		for _, id := range v.Plan.Members {
			v.report(id, func(r *tracking.Report) {
				r.Program = "new"
				r.Version = "2"
				r.Last = nil
				r.Checked = &tracking.Checked{Run: "R", Target: "old", Version: "1"}
			})
		}
		v.report("m3", func(r *tracking.Report) {
			r.Checked.Version = where
			if where == "" {
				r.Checked.Target = r.Program
			}
		})
		if s := Next(v); s.Run.Status != tracking.Failed || s.Run.FailedMember != "m3" || s.Run.Reason != "NoPrevious" || len(s.Run.Turns) > 0 {
			t.Errorf("it goes to %q: %s %s", where, s.Run.Status, s.Run.FinalState)
		}
	}
}
