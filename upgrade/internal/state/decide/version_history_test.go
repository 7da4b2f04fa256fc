package decide

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The rollback target follows from the cluster's version history. If that is missing, it
// follows from the members' binaries.
func TestTargetFromHistory(t *testing.T) {
	type has [3][]string // for each member, the version that it runs, and then those that it keeps

	for _, c := range []struct {
		name    string
		history []string // the versions that ran on all members, oldest first
		members has
		want    string
	}{
		{
			name:    "all run the last one",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"2", "1"}, {"2", "1"}},
			want:    "1",
		},
		{
			name:    "a release stopped half-way",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"3", "2", "1"}, {"2", "1"}},
			want:    "2",
		},
		{
			name:    "another one after that",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"4", "3", "2", "1"}, {"3", "2"}},
			want:    "2",
		},
		{
			name:    "a rollback stopped half-way",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"1", "2"}, {"2", "1"}},
			want:    "2",
		},
		{
			name:    "one downgraded manually",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"1"}, {"2", "1"}},
			want:    "1",
		},
		{
			name:    "one downgraded further manually",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"0.9", "1"}, {"2", "1"}},
			want:    "1",
		},
		{
			name:    "a release stopped half-way, and 2 is lost",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"3", "1"}, {"2", "1"}},
			want:    "2",
		},
		{
			name:    "one has lost it",
			history: []string{"1", "2"},
			members: has{{"2", "1"}, {"2"}, {"2", "1"}},
			want:    "1",
		},
		{
			name:    "nothing before",
			history: []string{"2"},
			members: has{{"2"}, {"2"}, {"2"}},
			want:    "",
		},
		{
			name:    "all run one that is not on record",
			history: []string{"1", "2"},
			members: has{{"3", "2"}, {"3", "2"}, {"3", "2"}},
			want:    "2",
		},

		{
			name:    "no history",
			history: nil,
			members: has{{"2", "1"}, {"2", "1"}, {"2", "1"}},
			want:    "1",
		},
		{
			name:    "no history, one ran a release that stopped",
			history: nil,
			members: has{{"3", "1"}, {"3", "2", "1"}, {"3", "1"}},
			want:    "1",
		},
		{
			name:    "no history, half-way",
			history: nil,
			members: has{{"2", "1"}, {"1"}, {"1", "0"}},
			want:    "1",
		},
		{
			name:    "history of deleted binaries",
			history: []string{"0", "1"},
			members: has{{"3", "2"}, {"3", "2"}, {"3", "2"}},
			want:    "2",
		},
	} {
		// Rotating the members shows that each of them finds the same target.
		for rotation := range 3 {
			v := three()
			v.Run.Ran = c.history
			for i, id := range v.Plan.Members {
				versions := c.members[(i+rotation)%3]
				v.report(id, func(r *runstate.Report) {
					r.Version = versions[0]
					r.Previous = ""
					r.Keeps = versions[1:]
				})
				if id == v.Self {
					v.Local.Version = versions[0]
					v.Local.Previous = ""
				}
			}

			if got := v.TargetFromHistory(); got != c.want {
				t.Errorf("%s, rotated by %d: target %q, want %q", c.name, rotation, got, c.want)
			}
		}
	}
}

// After a partial upgrade, the upgraded members may be unreachable. That must not move the target one version further
// back.
func TestTargetWithUnreachableMember(t *testing.T) {
	// Version 2 was rolled back earlier. Its second run has failed after upgrading m2, which is unreachable.
	v := three()
	v.Run.Status = tracking.Failed
	v.Run.Archive.Version = "2"
	v.Run.Ran = []string{"2", "1"}
	v.Local.Version = "1"
	v.Local.Previous = "2"
	v.report("m2", func(r *runstate.Report) {
		r.Version = "2"
		r.Previous = "1"
	})
	v.report("m3", func(r *runstate.Report) {
		r.Version = "1"
		r.Previous = "2"
	})
	v.Members[1].Healthy = false

	if got := v.TargetFromHistory(); got != "1" {
		t.Errorf("only the unreachable member runs the release: target %q, want 1", got)
	}

	// If all reachable members run the release, it is the current version: the last old member has left.
	v.Run.Ran = []string{"1", "2"}
	v.Local.Version = "2"
	v.Local.Previous = "1"
	v.report("m3", func(r *runstate.Report) {
		r.Version = "2"
		r.Previous = "1"
	})

	if got := v.TargetFromHistory(); got != "1" {
		t.Errorf("all members run the release: target %q, want 1", got)
	}
}

// A member that has not reported its version does not count as running a different one.
func TestTargetWithUnreportedVersion(t *testing.T) {
	v := three()
	v.Run.Ran = []string{"0", "1"}
	v.report("m2", func(r *runstate.Report) { r.Previous = "0" })
	v.report("m3", func(r *runstate.Report) { r.Version = "" })

	if got := v.TargetFromHistory(); got != "0" {
		t.Errorf("target %q, want 0", got)
	}
}

// The history holds the last two versions, without duplicates.
func TestRanOnAll(t *testing.T) {
	for _, c := range []struct {
		history []string
		onAll   string // the version that all members run now
		want    []string
	}{
		{history: nil, onAll: "2", want: []string{"1", "2"}}, // derived from the members' previous binaries
		{history: []string{"2"}, onAll: "2", want: []string{"2"}},
		{history: []string{"0", "1"}, onAll: "2", want: []string{"1", "2"}},
		{history: []string{"1", "2"}, onAll: "2", want: []string{"1", "2"}},
		{history: []string{"1", "2"}, onAll: "1", want: []string{"2", "1"}},
		{history: []string{"1", "2"}, onAll: "", want: []string{"1", "2"}}, // they run several
	} {
		v := three()
		v.Run.Ran = c.history
		for _, id := range v.Plan.Members {
			v.report(id, func(r *runstate.Report) {
				r.Version = "2"
				r.Previous = "1"
			})
		}
		v.Local.Version = "2"
		v.Local.Previous = "1"

		if got := v.historyWith(c.onAll); !slices.Equal(got, c.want) {
			t.Errorf("history %q, then %q on all: got %q, want %q", c.history, c.onAll, got, c.want)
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
		v.report(id, func(r *runstate.Report) {
			r.Version = "2"
			r.Previous = "1"
		})
	}
	v.Members[2].Healthy = false

	if got := v.historyWith(v.sharedVersion(v.participantIDs())); !slices.Equal(got, []string{"1"}) {
		t.Errorf("history %q, want only 1", got)
	}
	if got := v.versionBeforeRun(); got != "1" {
		t.Errorf("version before the run %q, want 1", got)
	}

	run := v.Rules().grant().Run
	waitsForM3 := run.Waiting != nil && slices.Equal(run.Waiting.Because, []string{"m3"})
	if run.Turn("m3") != nil || !waitsForM3 {
		t.Errorf("turns %+v and wait %+v, want no turn for the unreachable m3, and a wait for it",
			run.Turns, run.Waiting)
	}
}
