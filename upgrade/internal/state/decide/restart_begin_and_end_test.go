package decide

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A rolling restart reaches every member, the leader last, although the record lists only some of them at a time.
func TestRestartOfLargeFleet(t *testing.T) {
	const members = 450
	v := View{Self: "m0007", Fleet: true, Reports: map[string]runstate.Report{}}
	for i := range members {
		id := fmt.Sprintf("m%04d", i)
		v.Members = append(v.Members, cluster.Member{
			ID:      cluster.MemberID(id),
			Voter:   true,
			Healthy: true,
			Leader:  id == v.Self,
		})
		v.Reports[id] = runstate.Report{Boot: "b", FeaturesOf: "b", Features: []string{features.Label}}
	}

	rules := tracking.Rules{MemberTimeout: time.Hour, RestartLease: time.Minute}
	run, err := v.BeginRestart(tracking.Restart{Rules: rules})
	if err != nil {
		t.Fatal(err)
	}
	v.Run = *run

	// Accept each turn as soon as it is granted.
	var order []string
	for v.Run.Restart.InProgress() {
		restart := v.Run.Restart
		if len(restart.Pending) > MaxListed || restart.Total != members {
			t.Fatalf("%d of %d members are listed, want at most %d of %d",
				len(restart.Pending), restart.Total, MaxListed, members)
		}
		if restart.Turn != nil {
			order = append(order, restart.Turn.Member)
			restart.Turn.State = tracking.Accepted
		}
		v.Run = v.coordinateRestart().Run
	}

	followers := MemberIDsWhere(v.Members, func(id string) bool { return id != v.Self })
	if want := append(followers, v.Self); !slices.Equal(order, want) {
		t.Errorf("restarted %v, want %v", order, want)
	}
}

// duringRestart returns the view of the member with index self, during a rolling restart in which m2 is pending. m0
// leads, and turn may be nil.
func duringRestart(self int, turn *tracking.Turn) View {
	restart := &tracking.Restart{
		Status:  tracking.Working,
		Pending: []string{memberName(2)},
		Turn:    turn,
		Rules:   tracking.Rules{MemberTimeout: time.Hour, RestartLease: time.Minute},
	}

	v := idleVoters(self)
	v.Run.Restart = restart
	return v
}

// idleVoters returns the view of the member with index self, among three healthy voters of which m0 leads.
func idleVoters(self int) View {
	v := View{Self: memberName(self), Boot: "b", Run: runstate.Run{ID: "R"}, Reports: map[string]runstate.Report{}}
	for i := range 3 {
		id := memberName(i)
		v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Voter: true, Healthy: true, Leader: i == 0})
		v.Reports[id] = runstate.Report{Boot: "b", FeaturesOf: "b", Features: []string{features.Label}}
	}
	return v
}

// An old machine image may join after the request, and ignores the restart.
func TestRestartBesideOlderBinary(t *testing.T) {
	t.Run("a follower ends a restart that no leader coordinates", func(t *testing.T) {
		v := duringRestart(1, nil)
		v.Local.Restart.Elapsed = 2 * time.Hour

		if got := Next(v).Run.Restart; got == nil || got.Reason != reasons.MemberTimeout {
			t.Errorf("restart %+v, want it ended for %s", got, reasons.MemberTimeout)
		}
	})

	t.Run("a run cancels the restart and waits for its turn", func(t *testing.T) {
		// The older member has begun a run while m2 restarts.
		v := duringRestart(0, &tracking.Turn{Member: memberName(2), State: tracking.Restarting})
		v.Run.Status = tracking.Working
		v.Run.Boot = v.Boot
		v.Plan.Run = v.Run.ID
		for id := range v.Reports {
			v.report(id, func(r *runstate.Report) { r.Checked = &runstate.Checked{Run: v.Run.ID, Target: "new"} })
		}

		v.Run = Next(v).Run
		if !v.Run.Restart.InProgress() || v.Run.Restart.Wish != tracking.Cancel {
			t.Fatalf("restart %+v, want it cancelled and still in progress", v.Run.Restart)
		}
		if turns := v.Coordinate().Run.Turns; len(turns) > 0 {
			t.Errorf("while m2 restarts: turns %+v, want none", turns)
		}

		v.Run.Restart = nil
		if turns := v.Coordinate().Run.Turns; len(turns) != 1 {
			t.Errorf("after the restart: turns %+v, want one", turns)
		}
	})
}

func TestRestartRefusedInFleet(t *testing.T) {
	for wantReason, edit := range map[string]func(*View){
		reasons.CommitsLost:  func(v *View) { v.Run.Fleet.Halted = "lost" },
		reasons.OnTrial:      func(v *View) { v.Run.Fleet.CatchingUp = []string{v.Self} },
		reasons.QuorumAtRisk: func(v *View) { v.Members[1].Healthy = false },
		reasons.MemberUnhealthy: func(v *View) {
			v.Reports[v.Self] = runstate.Report{Presence: runstate.Presence{Duplicate: true}}
		},
	} {
		v := idleVoters(0)
		v.Fleet = true
		v.MinAvailable = 2
		edit(&v)

		_, err := v.BeginRestart(tracking.Restart{})

		var refusal *api.Refusal
		if !errors.As(err, &refusal) || refusal.Reason != wantReason {
			t.Errorf("BeginRestart returned %v, want a refusal for %s", err, wantReason)
		}
	}
}
