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
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestRestartOfLargeFleet(t *testing.T) {
	v := View{Self: "m0007", Fleet: true, Reports: map[string]tracking.Report{}}
	for i := range 450 {
		id := fmt.Sprintf("m%04d", i)
		v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Voter: true, Healthy: true, Leader: id == v.Self})
		v.Reports[id] = tracking.Report{Boot: "b", FeaturesOf: "b", Features: features.OfMembers()}
	}
	run, err := v.BeginRestart(tracking.Restart{Rules: tracking.Rules{MemberTimeout: time.Hour, RestartLease: time.Minute}})
	if err != nil {
		t.Fatal(err)
	}
	var order []string
	for v.Run = *run; v.Run.Restart.InProgress(); v.Run = v.coordinateRestart().Run {
		if r := v.Run.Restart; len(r.Pending) > maxListed || r.Total != 450 {
			t.Fatalf("%d of %d are listed", len(r.Pending), r.Total)
		} else if r.Turn != nil {
			order = append(order, r.Turn.Member)
			r.Turn.State = tracking.Accepted
		}
	}
	if want := append(memberIDsWhere(v.Members, func(id string) bool { return id != v.Self }), v.Self); !slices.Equal(order, want) {
		t.Errorf("restarted %v", order)
	}
}

// A member with an older library version may join after the request, and ignores the restart.
func TestRestartBesideOlderBinary(t *testing.T) {
	view := func(self int, turn *tracking.Turn) View {
		on := &tracking.Restart{Status: tracking.Working, Pending: []string{memberName(2)}, Turn: turn,
			Rules: tracking.Rules{MemberTimeout: time.Hour, RestartLease: time.Minute}}
		return restartSearch{members: 3}.view(restartWorld{}, on, self)
	}
	v := view(1, nil)
	v.Local.Restart.Elapsed = 2 * time.Hour
	if r := Next(v).Run.Restart; r == nil || r.Reason != reasons.MemberTimeout {
		t.Errorf("a follower has not ended a restart that no leader coordinates: %+v", r)
	}

	v = view(0, &tracking.Turn{Member: memberName(2), State: tracking.Restarting})
	v.Run.Status = tracking.Working
	v.Run.Boot = v.Boot
	v.Plan.Run = v.Run.ID
	for id, r := range v.Reports {
		r.Checked = &tracking.Checked{Run: v.Run.ID, Target: "new"}
		v.Reports[id] = r
	}
	v.Run = Next(v).Run
	if !v.Run.Restart.InProgress() || v.Run.Restart.Wish != tracking.Cancel {
		t.Fatalf("a run has not cancelled the restart: %+v", v.Run.Restart)
	}
	if turns := v.Coordinate().Run.Turns; len(turns) > 0 {
		t.Errorf("granted while a member restarts: %+v", turns)
	}
	v.Run.Restart = nil
	if len(v.Coordinate().Run.Turns) != 1 {
		t.Error("the run does not continue after the restart")
	}
}

func TestRestartRefusedInFleet(t *testing.T) {
	for reason, edit := range map[string]func(*View){
		reasons.CommitsLost:     func(v *View) { v.Run.Fleet.Halted = "lost" },
		reasons.OnTrial:         func(v *View) { v.Run.Fleet.CatchingUp = []string{v.Self} },
		reasons.QuorumAtRisk:    func(v *View) { v.Members[1].Healthy = false },
		reasons.MemberUnhealthy: func(v *View) { v.Reports[v.Self] = tracking.Report{Presence: tracking.Presence{Duplicate: true}} },
	} {
		v := restartSearch{members: 3, fleet: true}.view(restartWorld{}, nil, 0)
		edit(&v)
		var no *api.Refusal
		if _, err := v.BeginRestart(tracking.Restart{}); !errors.As(err, &no) || no.Reason != reason {
			t.Errorf("%v, want %s", err, reason)
		}
	}
}
