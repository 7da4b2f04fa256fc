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
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// play runs story as a parallel subtest with a fake clock, on three members of app that m1 leads.
func play(t *testing.T, name string, app App, story func(*testing.T, *Replicated)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			story(t, NewReplicated(t, app, "m1", "m2", "m3"))
		})
	})
}

func stall(r *Replica)   { r.Stalled = true }
func unstall(r *Replica) { r.Stalled = false }

// wantUpgraded waits for the end of the run, and fails the test unless it has finished on all members.
func wantUpgraded(c *Replicated) tracking.Ending {
	c.T.Helper()
	return c.WantEnd("", "", AllNew)
}

// The member stalls in the very step after which the next one would rely on it.
func TestNoStepReliesOnAStalledMember(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := map[string]struct {
		stallsWhen   func(runstate.Run) bool
		wantVersions string
	}{
		"admission": {stallsWhen: InState("m2", tracking.Accepted), wantVersions: OnlyM2},
		"restart":   {stallsWhen: InState("m3", tracking.Prepared), wantVersions: OnlyM2},
		"transfer":  {stallsWhen: InState("m1", tracking.Prepared), wantVersions: ButM1},
	}
	for name, tc := range tests {
		play(t, name, App{}, func(t *testing.T, c *Replicated) {
			c.Once(tc.stallsWhen, func() { c.With("m2", stall) })

			// The run waits, and names the stalled member.
			c.Start("m1", upgrade.StartOptions{})
			c.After(5 * time.Minute)
			c.Want(tc.wantVersions)

			status := c.Status()
			waiting := status.Waiting
			if waiting == nil || waiting.Reason != reasons.NoProgress {
				t.Fatalf("waiting: %+v, want the reason %s", waiting, reasons.NoProgress)
			}
			if !slices.Equal(waiting.Because, []string{"m2"}) {
				t.Fatalf("waiting because of %q, want m2", waiting.Because)
			}
			if got := status.Members[1].NotServing; got != reasons.NoProgress {
				t.Fatalf("m2 is not serving for the reason %q, want %q", got, reasons.NoProgress)
			}
			if got := c.Leaders(); got != "m1" {
				t.Fatalf("leaders: %s, want only m1", got)
			}

			// It continues once the member applies the log again.
			c.With("m2", unstall)
			wantUpgraded(c)
		})
	}

	play(t, "a transfer without a trial", App{}, func(t *testing.T, c *Replicated) {
		c.Once(InState("m1", tracking.Prepared), func() { c.With("m2", stall) })

		c.Start("m1", upgrade.StartOptions{Skip: []string{api.CheckCanary}})
		c.After(5 * time.Minute)

		c.Want(ButM1)
		if got := c.Leaders(); got != "m1 m3" {
			t.Errorf("leaders: %s, want m1 m3", got)
		}
	})
}

func TestStalledMemberRestarts(t *testing.T) {
	tiertest.Slow(t)
	hangingStop := App{Edit: func(config *upgrade.Config) {
		config.Stop = func(ctx context.Context) error {
			if err := config.Cluster.Sync(ctx); err != nil {
				time.Sleep(time.Hour) // as raft's Shutdown waits for the state machine
			}
			return nil
		}
	}}
	play(t, "in an upgrade, first", hangingStop, func(t *testing.T, c *Replicated) {
		c.With("m3", stall)

		c.Start("m1", upgrade.StartOptions{})
		ending := wantUpgraded(c)

		if c.Out[0] != "m3" {
			t.Errorf("order: %v, want m3 first", c.Out)
		}
		if took := ending.Ended.Sub(ending.Started); took > 2*time.Minute {
			t.Errorf("the run took %v, want at most 2 minutes", took)
		}
		c.After(time.Hour) // let the hanging Stop return
	})

	passesProbes := map[string]bool{
		"in a rollback":                      true,
		"also if it fails its health probes": false,
	}
	for name, healthy := range passesProbes {
		play(t, name, App{}, func(t *testing.T, c *Replicated) {
			c.MustUpgrade("1.1.0")
			c.With("m3", stall)
			c.Sim.SetHealthy("m3", healthy)

			c.RollsBack("m1", api.RollbackOptions{})

			c.Want(AllOld)
		})
	}

	play(t, "and blocks no rollback of others", App{}, func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		c.AwaitLine("", "run.paused")
		c.With("m3", stall)

		_, err := c.At("m1").Rollback(t.Context(), api.RollbackOptions{Now: true})
		c.Must(err)
		c.Settles()

		c.Want(AllOld)
	})
}

// The store of a stalled member reports no change, and yet the next run needs its report.
func TestStalledMemberLearnsOfTheNextRun(t *testing.T) {
	tiertest.Slow(t)
	play(t, "a start after staging", App{}, func(t *testing.T, c *Replicated) {
		Stage(t, c.At("m1"), "1.1.0")
		c.After(time.Second)
		c.With("m3", stall)
		c.After(5 * time.Second)

		_, err := c.At("m1").Start(t.Context(), upgrade.StartOptions{})
		c.Must(err)

		wantUpgraded(c)
	})

	play(t, "a retry", App{}, func(t *testing.T, c *Replicated) {
		// The first run fails, because its canary crashes.
		c.Start("m1", upgrade.StartOptions{})
		c.AwaitLine("m2", "member.rejoining")
		for range 3 {
			c.At("m2").Dies()
			c.After(2 * time.Second)
		}
		c.WantEnd(reasons.PutBack, "", AllOld)

		c.With("m3", stall)
		c.After(5 * time.Second)
		_, err := c.At("m1").Retry(t.Context(), api.RetryOptions{Skip: []string{"failed-before"}})
		c.Must(err)

		wantUpgraded(c)
	})

	// With a slow coordinator, the member reads the failed run before the rollback replaces it.
	slowCoordinator := func(r *Replica) time.Duration {
		if r.Member == "m1" {
			return 2 * time.Second
		}
		return 0
	}
	hangsAsLeader := func(r *Replica) {
		if r.New && r.Leads {
			stall(r)
		}
	}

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

		_, err := c.At("m1").Rollback(t.Context(), api.RollbackOptions{Now: true})
		c.Must(err)
		c.Settles()

		c.Want(AllOld)
	})
}

// A stalledStore reads the record through a local replica that can stop applying the log.
type stalledStore struct {
	tracking.Store
	stalled func() bool
}

func (s stalledStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if s.stalled() {
		<-ctx.Done()
	}
	return s.Store.Load(ctx, key)
}

func (s stalledStore) Swap(
	ctx context.Context, key string, old tracking.Revision, value []byte,
) (tracking.Revision, error) {
	if s.stalled() {
		<-ctx.Done()
	}
	return s.Store.Swap(ctx, key, old, value)
}

// storeStallsIf returns an application whose new binary cannot use the record while stalled is true for its age.
func storeStallsIf(stalled func(age time.Duration) bool) App {
	return App{Edit: func(config *upgrade.Config) {
		born := time.Now()
		config.Tracking = stalledStore{
			Store:   config.Tracking,
			stalled: func() bool { return config.Started.UpgradedFrom != "" && stalled(time.Since(born)) },
		}
	}}
}

// wantCanaryAwaited fails the test unless the run has not accepted m2, and waits for its progress with that text.
func wantCanaryAwaited(t *testing.T, c *Replicated, text string) {
	t.Helper()
	run := c.Run()
	transcript := c.Machines["m1"].Transcript()

	turns := run.Turns
	if len(turns) != 1 || turns[0].Member != "m2" || turns[0].State != tracking.Rejoining {
		t.Errorf("turns: %+v, want only m2, rejoining\n%s", turns, transcript)
	}
	waiting := run.Waiting
	if waiting == nil || waiting.Reason != reasons.NoProgress || !strings.Contains(waiting.Message, text) {
		t.Errorf("waiting: %+v, want %s with %q\n%s", waiting, reasons.NoProgress, text, transcript)
	}
}

// A healthy report from before a stall does not get the canary accepted.
func TestAcceptedOnlyOnALateReport(t *testing.T) {
	stallsEarly := storeStallsIf(func(age time.Duration) bool { return age > 4*time.Second })
	play(t, "it stops after 4 s", stallsEarly, func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{})
		c.After(40 * time.Second)

		wantCanaryAwaited(t, c, "has not reported the end of its trial")
	})

	var stalled atomic.Bool
	stallsOnDemand := storeStallsIf(func(time.Duration) bool { return stalled.Load() })
	play(t, "it stops while a new leader counts again", stallsOnDemand, func(t *testing.T, c *Replicated) {
		c.Start("m1", upgrade.StartOptions{})
		c.AwaitLine("m2", "member.rejoining")
		c.After(8 * time.Second)
		c.Sim.Lead("m3")
		c.After(4 * time.Second)

		stalled.Store(true)
		c.After(40 * time.Second)

		wantCanaryAwaited(t, c, "does not confirm")
	})
}

// selfReport returns what a member says about itself in its status, its checks and its health check.
func selfReport(t *testing.T, p *Proc, id string) (notServing string, ready bool, health error) {
	t.Helper()
	status, err := p.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	report, err := p.Check(t.Context(), api.CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}

	i := slices.IndexFunc(status.Members, func(m api.StatusMember) bool { return m.ID == id })
	return status.Members[i].NotServing, report.Ready, p.Healthy(t.Context())
}

func TestStalledMemberSaysSoBetweenRuns(t *testing.T) {
	play(t, "lasting", App{}, func(t *testing.T, c *Replicated) {
		c.With("m2", stall)
		c.After(time.Second)
		if reason, ready, health := selfReport(t, c.At("m2"), "m2"); reason != "CatchingUp" || ready || health != nil {
			t.Errorf("at first: not serving for %q, ready %v, health %v", reason, ready, health)
		}

		c.After(15 * time.Second)
		RefusedFor(t, c.At("m2").Healthy(t.Context()), "CatchingUp")

		c.With("m2", unstall)
		c.After(5 * time.Second)
		if reason, ready, health := selfReport(t, c.At("m2"), "m2"); reason != "" || !ready || health != nil {
			t.Errorf("after its recovery: not serving for %q, ready %v, health %v", reason, ready, health)
		}
	})

	play(t, "for moments", App{}, func(t *testing.T, c *Replicated) {
		for range 20 {
			c.With("m2", stall)
			time.AfterFunc(1500*time.Millisecond, func() { c.With("m2", unstall) })
			c.After(100 * time.Millisecond)
			if reason, ready, health := selfReport(t, c.At("m2"), "m2"); reason != "" || !ready || health != nil {
				t.Fatalf("not serving for %q, ready %v, health %v", reason, ready, health)
			}
			c.After(2 * time.Second)
		}
	})
}
