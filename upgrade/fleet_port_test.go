package upgrade_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// onePort makes the members of f communicate on the port that Drain closes, so that a drained member appears to be
// down. closed counts the drained members, and longest is the longest drain that was not followed by a restart.
func onePort(f *Cluster) (closed *atomic.Int32, longest *atomic.Int64) {
	closed, longest = new(atomic.Int32), new(atomic.Int64)
	for id, m := range f.Machines {
		m.Edit = func(c *Config) {
			c.Drain = func(context.Context) (func(), error) {
				f.Sim.SetHealthy(cluster.MemberID(id), false)
				closed.Add(1)
				time.Sleep(5 * time.Second) // until all clients have been asked to leave
				asked := time.Now()
				return func() {
					closed.Add(-1)
					longest.Store(max(longest.Load(), int64(time.Since(asked))))
					f.Sim.SetHealthy(cluster.MemberID(id), true)
				}, nil
			}
		}
		f.At(id).Kill(ErrKilled) // the next process has that hook
	}
	time.Sleep(time.Minute)
	return closed, longest
}

// A drained member gets its permission to restart, although it responds to no requests.
func TestClusterOnOnePort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		_, longest := onePort(f)
		began := time.Now()
		f.Start(f.Leader(), StartOptions{})
		r := f.Ends()
		if r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s\n%s", r.Status, r.FinalState, f.Machines["m1"].Transcript())
		}
		if took := time.Since(began); took > 2*time.Minute || time.Duration(longest.Load()) > time.Second {
			t.Errorf("took %v, and a member let nobody in for %v:\n%s", took, time.Duration(longest.Load()), f.Machines["m1"].Transcript())
		}
	})
}

// A member that gets no permission to restart accepts clients again within seconds, and asks again later.
func TestClusterUndrainsWithoutPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		closed, longest := onePort(f)
		leader := cluster.MemberID(f.Leader())
		silent := make(chan struct{})
		f.Once(func(r runstate.Run) bool {
			return len(r.Turns) > 0 && r.Turns[0].State == tracking.Prepared && r.Turns[0].Asked != ""
		}, func() { f.Sim.Lead(""); close(silent) })
		f.Start(f.Leader(), StartOptions{})
		<-silent
		time.Sleep(6 * time.Second)
		if n := closed.Load(); n != 0 {
			t.Errorf("%d members let nobody in, and nobody answers them", n)
		}
		time.Sleep(time.Minute)
		f.Sim.Lead(leader)
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s\n%s", r.Status, r.FinalState, f.Machines["m1"].Transcript())
		}
		if d := time.Duration(longest.Load()); d > 6*time.Second {
			t.Errorf("a member let nobody in for %v", d)
		}
	})
}
