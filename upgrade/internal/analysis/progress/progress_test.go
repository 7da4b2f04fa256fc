package progress_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func play(t *testing.T, name string, app App, story func(*testing.T, *Replicated)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { story(t, NewReplicated(t, app, "m1", "m2", "m3")) })
	})
}

func stall(r *Replica) { r.Stalled = true }

// The member stalls in the very step after which the next one would rely on it.
func TestNoStepReliesOnAStalledMember(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, tc := range map[string]struct {
		when     func(tracking.Run) bool
		versions string
	}{
		"admission": {InState("m2", tracking.Accepted), OnlyM2},
		"restart":   {InState("m3", tracking.Prepared), OnlyM2},
		"transfer":  {InState("m1", tracking.Prepared), ButM1},
	} {
		play(t, name, App{}, func(t *testing.T, c *Replicated) {
			c.Once(tc.when, func() { c.With("m2", stall) })
			c.Start("m1", upgrade.StartOptions{})
			c.After(5 * time.Minute)
			c.Want(tc.versions)
			s := c.Status()
			if w := s.Waiting; w == nil || w.Reason != reasons.NoProgress || !slices.Equal(w.Because, []string{"m2"}) ||
				s.Members[1].NotServing != reasons.NoProgress || c.Leaders() != "m1" {
				t.Fatalf("waiting: %+v; m2: %q; leaders: %s", w, s.Members[1].NotServing, c.Leaders())
			}
			c.With("m2", func(r *Replica) { r.Stalled = false })
			c.WantEnd("", "", AllNew)
		})
	}
	play(t, "a transfer without a trial", App{}, func(t *testing.T, c *Replicated) {
		c.Once(InState("m1", tracking.Prepared), func() { c.With("m2", stall) })
		c.Start("m1", upgrade.StartOptions{Skip: []string{api.CheckCanary}})
		c.After(5 * time.Minute)
		if c.Want(ButM1); c.Leaders() != "m1 m3" {
			t.Errorf("leaders: %s", c.Leaders())
		}
	})
}

func TestStalledMemberRestarts(t *testing.T) {
	hangingStop := App{Edit: func(c *upgrade.Config) {
		c.Stop = func(ctx context.Context) error {
			if c.Cluster.Sync(ctx) != nil {
				time.Sleep(time.Hour) // as raft's Shutdown waits for the state machine
			}
			return nil
		}
	}}
	play(t, "in an upgrade, first", hangingStop, func(t *testing.T, c *Replicated) {
		c.With("m3", stall)
		c.Start("m1", upgrade.StartOptions{})
		if e := c.WantEnd("", "", AllNew); c.Out[0] != "m3" || e.Ended.Sub(e.Started) > 2*time.Minute {
			t.Errorf("order: %v; took %v", c.Out, e.Ended.Sub(e.Started))
		}
		c.After(time.Hour)
	})
	for name, unhealthy := range map[string]bool{"in a rollback": false, "also if it fails its health probes": true} {
		play(t, name, App{}, func(t *testing.T, c *Replicated) {
			c.MustUpgrade("1.1.0")
			c.With("m3", stall)
			c.Sim.SetHealthy("m3", !unhealthy)
			c.RollsBack("m1", upgrade.RollbackOptions{})
			c.Want(AllOld)
		})
	}
	play(t, "and blocks no rollback of others", App{}, func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		c.AwaitLine("", "run.paused")
		c.With("m3", stall)
		_, err := c.At("m1").Rollback(t.Context(), upgrade.RollbackOptions{Now: true})
		c.Must(err)
		c.Settles()
		c.Want(AllOld)
	})
}

// The store of a stalled member reports no change, and yet the next run needs its report.
func TestStalledMemberLearnsOfTheNextRun(t *testing.T) {
	play(t, "a start after staging", App{}, func(t *testing.T, c *Replicated) {
		Stage(t, c.At("m1"), "1.1.0")
		c.After(time.Second)
		c.With("m3", stall)
		c.After(5 * time.Second)
		_, err := c.At("m1").Start(t.Context(), upgrade.StartOptions{})
		c.Must(err)
		c.WantEnd("", "", AllNew)
	})
	play(t, "a retry", App{}, func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{})
		c.AwaitLine("m2", "member.rejoining")
		for range 3 {
			c.At("m2").Dies()
			c.After(2 * time.Second)
		}
		c.WantEnd(reasons.PutBack, "", AllOld)
		c.With("m3", stall)
		c.After(5 * time.Second)
		_, err := c.At("m1").Retry(t.Context(), upgrade.RetryOptions{Skip: []string{"failed-before"}})
		c.Must(err)
		c.WantEnd("", "", AllNew)
	})
	// The member reads the failed run before the rollback replaces it.
	slowCoordinator := func(r *Replica) time.Duration {
		if r.Member == "m1" {
			return 2 * time.Second
		}
		return 0
	}
	hangsAsLeader := func(r *Replica) { r.Stalled = r.Stalled || r.New && r.Leads }
	app := App{Latency: slowCoordinator, Tick: hangsAsLeader}
	play(t, "the rollback after it hung as the leader", app, func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{})
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
	})
	play(t, "a rollback that cancels the run", App{Latency: slowCoordinator}, func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		c.AwaitLine("", "run.paused")
		c.With("m2", stall)
		c.After(10 * time.Second)
		_, err := c.At("m1").Rollback(t.Context(), upgrade.RollbackOptions{Now: true})
		c.Must(err)
		c.Settles()
		c.Want(AllOld)
	})
}

// A stalledStore reads the record through a local replica that can stop applying the log.
type stalledStore struct {
	tracking.Store
	stops func() bool
}

func (f stalledStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if f.stops() {
		<-ctx.Done()
	}
	return f.Store.Load(ctx, key)
}

func (f stalledStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if f.stops() {
		<-ctx.Done()
	}
	return f.Store.Swap(ctx, key, old, value)
}

func TestAcceptedOnlyOnALateReport(t *testing.T) {
	stopsAfter := func(d time.Duration, stopped *atomic.Bool) App {
		return App{Edit: func(c *upgrade.Config) {
			born := time.Now()
			c.Tracking = stalledStore{c.Tracking, func() bool {
				return c.Started.UpgradedFrom != "" && (time.Since(born) > d || stopped.Load())
			}}
		}}
	}
	wantWait := func(t *testing.T, c *Replicated, text string) {
		c.After(40 * time.Second)
		r := c.Run()
		if w := r.Waiting; len(r.Turns) != 1 || r.Turns[0].Member != "m2" || r.Turns[0].State != tracking.Rejoining ||
			w == nil || w.Reason != reasons.NoProgress || !strings.Contains(w.Message, text) {
			t.Errorf("waiting: %+v\n%s", w, c.Machines["m1"].Transcript())
		}
	}
	play(t, "it stops after 4 s", stopsAfter(4*time.Second, new(atomic.Bool)), func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{})
		wantWait(t, c, "has not reported the end of its trial")
	})
	stopped := new(atomic.Bool)
	play(t, "it stops while a new leader counts again", stopsAfter(time.Hour, stopped), func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{})
		c.AwaitLine("m2", "member.rejoining")
		c.After(8 * time.Second)
		c.Sim.Lead("m3")
		c.After(4 * time.Second)
		stopped.Store(true)
		wantWait(t, c, "does not confirm")
	})
}
