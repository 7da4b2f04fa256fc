package record_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
)

// ignoring reports a member that it may ignore as unhealthy, as raftcluster does.
type ignoring struct{ cluster.Membership }

func (f ignoring) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := f.Membership.Members(ctx)
	for i, m := range all {
		all[i].Healthy = m.Healthy && !cluster.Ignored(ctx, m.ID)
	}
	return all, err
}

// An excluded member that comes back counts for the quorum again. Otherwise the others would
// wait for it without end.
func TestExcludedMemberReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := clustertest.NewSim()
		for _, id := range []cluster.MemberID{"m1", "m2", "m3"} {
			sim.Add(cluster.Member{ID: id, Voter: true, Healthy: true, Leader: id == "m1"})
		}
		r := record.New(record.Config{Self: "m1", Cluster: ignoring{sim.Member("m1")}})
		run := runstate.Run{Status: tracking.Working, Forgotten: []string{"m2"}}
		wants := func(when string, want bool) {
			t.Helper()
			all, err := r.Members(t.Context(), &run)
			if err != nil || all[1].Healthy != want {
				t.Errorf("%s: %+v, %v", when, all, err)
			}
		}
		sim.SetHealthy("m2", false)
		wants("away", false)
		sim.SetHealthy("m2", true)
		wants("not asked again so soon", false)
		time.Sleep(10 * time.Second)
		wants("back", true)
		wants("back", true)
		sim.SetHealthy("m2", false)
		wants("away again", false)
	})
}
