package statusof

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// three returns the view of m1, the leader of three voters, in a run that has granted no turn yet.
func three() decide.View {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	v := decide.View{Now: now, Reports: map[string]runstate.Report{}}
	v.Run = runstate.Run{
		ID:      "R",
		Status:  tracking.Working,
		Leader:  "m1",
		Boot:    "b1",
		Started: now.Add(-5 * time.Second),
		Archive: runstate.Archive{Version: "2", Sums: "sums"},
	}
	v.Plan = runstate.Plan{Run: "R", Rules: tracking.Rules{MemberTimeout: time.Hour}}

	for _, number := range []string{"1", "2", "3"} {
		id := "m" + number
		member := cluster.Member{ID: cluster.MemberID(id), Voter: true, Leader: id == "m1", Healthy: true}
		v.Members = append(v.Members, member)
		v.Reports[id] = runstate.Report{
			Boot:     "b" + number,
			Version:  "1",
			Program:  "old",
			Holds:    "sums",
			HoldsFor: "R",
			Checked:  &runstate.Checked{Run: "R", Target: "new"},
		}
	}
	return seenBy(v, "m1")
}

// editReport edits the report of a member.
func editReport(v *decide.View, id string, edit func(*runstate.Report)) {
	report := v.Reports[id]
	edit(&report)
	v.Reports[id] = report
}

// completeTurn makes a member report that it has completed its turn.
func completeTurn(v *decide.View, id string) {
	editReport(v, id, func(r *runstate.Report) {
		r.Last = &runstate.LastWord{Run: "R", Attempt: 1, State: tracking.Done}
		r.Program = "new"
	})
}

// turnOfM2 makes a turn of m2 the only turn of the run, and returns it.
func turnOfM2(v *decide.View, state tracking.State) *tracking.Turn {
	turn := tracking.Turn{Member: "m2", Attempt: 1, State: state, Budget: time.Hour, Digest: "new", OldBoot: "b2"}
	v.Run.Turns = []tracking.Turn{turn}
	return &v.Run.Turns[0]
}

// seenBy returns v as member id sees it.
func seenBy(v decide.View, id string) decide.View {
	v.Self = id
	v.Boot = strings.Replace(id, "m", "b", 1)

	report := v.Reports[id]
	v.Local.Digest = report.Program
	v.Local.Version = report.Version
	v.Local.Addr = report.Addr
	return v
}
