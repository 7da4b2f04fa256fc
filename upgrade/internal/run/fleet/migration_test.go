package fleet_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func declare(f *Servers, version string) error {
	defer f.Rest(2 * time.Second)
	return f.At("a").Unstage(f.Ctx, api.UnstageOptions{By: "jane", SchemaUnchanged: version})
}

func TestFailedMigration(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// stranded returns a fleet on 1.1.0 whose canary b has called NoWayBack as 1.2.0, and has died.
	stranded := func(t *testing.T) *Servers {
		var died atomic.Bool
		f := NewSignedServers(t, func(_ string, c *upgrade.Config) {
			c.Rollout.MaxDown = "1"
			if c.Started.Identity.Version != "1.2.0" {
				return
			}
			if err := c.Started.NoWayBack(t.Context()); err != nil || !died.Swap(true) {
				cutOff(c)
			}
		}, "b", "a")
		f.Upgrade("a", "1.1.0")
		f.Begin("a", "1.2.0")
		f.Rest(10 * time.Second)
		f.Kill("b")
		RefusedFor(t, f.At("a").Healthy(f.Ctx), reasons.Outdated)
		wantContains(t, status(f, "a").Fleet.Migration, "1.2.0")
		return f
	}
	limit := func(f *Servers, want string) {
		f.T.Helper()
		if got := f.Run().Fleet.Oldest; got != want {
			f.T.Fatalf("the limit is %q, want %q", got, want)
		}
	}
	scene(t, "a cancellation does not wait", func(t *testing.T) {
		f := stranded(t)
		began := time.Now()
		if must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{})); time.Since(began) > time.Second {
			t.Errorf("it took %v", time.Since(began))
		}
		limit(f, "1.2.0")
	})
	scene(t, "a fixed release replaces the run", func(t *testing.T) {
		f := stranded(t)
		f.Begin("a", "1.3.0")
		f.Rest(10 * time.Second)
		must(t, f.At("a").Healthy(f.Ctx))
		history, err := f.At("a").History(f.Ctx)
		if err != nil || history[1].To != "1.2.0" || history[1].Result != tracking.EndCancelled {
			t.Errorf("%v: %+v", err, history)
		}
	})
	scene(t, "the schema is declared unchanged", func(t *testing.T) {
		f := stranded(t)
		RefusedFor(t, declare(f, "1.1.0"), reasons.NotRetractable)
		must(t, declare(f, "1.2.0"))
		must(t, declare(f, "1.2.0"))
		must(t, f.At("a").Healthy(f.Ctx))
		wantContains(t, fmt.Sprint(f.Run().Log), "schema declared unchanged by jane")

		f.Start("b")
		f.Rest(90 * time.Second)
		f.Have("a 1.1.0, b 1.1.0")
		limit(f, "")
		rollBack(f, "a") // the binaries that were kept before are still of use
		f.Have("a 1.0.0, b 1.0.0")

		f.Stage("a", "1.2.0")
		start(f, "a", upgrade.StartOptions{Skip: []string{"failed-before"}})
		f.Ends(tracking.Finished)
		limit(f, "1.2.0")
	})
	scene(t, "a commit since then stays", func(t *testing.T) {
		f := stranded(t)
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		f.Stage("a", "1.3.0")
		must(t, declare(f, "1.2.0"))
		limit(f, "1.1.0")
		wantContains(t, RefusedFor(t, declare(f, "1.1.0"), reasons.NotRetractable).Message, "committed")
		if r := f.Run(); r.Status != tracking.Staged {
			t.Errorf("the fixed release is %q", r.Status)
		}
	})
	scene(t, "not while a newer member serves, and one NoWayBack at a time", func(t *testing.T) {
		f := stranded(t)
		f.Add("c", "1.3.0")
		must(t, f.At("c").Config.Started.NoWayBack(f.Ctx))
		f.Rest(time.Second)
		wantContains(t, RefusedFor(t, declare(f, "1.3.0"), reasons.NotRetractable).Message, "c is serving")
		f.Terminate("c")
		must(t, declare(f, "1.3.0"))
		limit(f, "1.2.0")
		must(t, declare(f, "1.2.0"))
		limit(f, "")
	})
	scene(t, "after the run has finished", func(t *testing.T) {
		var unready atomic.Bool
		f := NewSignedServers(t, unreadyWhile("a", &unready), "a")
		f.Upgrade("a", "1.1.0")
		started := f.At("a").Config.Started
		must(t, started.NoWayBack(f.Ctx))
		unready.Store(true)
		f.Rest(time.Minute)
		must(t, declare(f, "1.1.0"))
		if f.At("a").Journal().Target().Shut {
			t.Error("the journal still bars the previous binary")
		}
		wantContains(t, RefusedFor(t, started.NoWayBack(f.Ctx), reasons.SchemaUnchanged).Message, "by jane")
		rollBack(f, "a")
		f.Have("a 1.0.0")
		if names := status(f, "a").Rollback.ByName; len(names) > 0 {
			t.Errorf("a rollback could go to %v, which may not migrate", names)
		}
	})
	scene(t, "a NoWayBack below the limit outlasts its retraction", func(t *testing.T) {
		f := stranded(t)
		must(t, f.At("a").Config.Started.NoWayBack(f.Ctx))
		must(t, declare(f, "1.2.0"))
		limit(f, "1.1.0")
	})
	scene(t, "in a paused run", func(t *testing.T) {
		f := NewSignedServers(t, nil, "a", "b")
		must(t, f.At(pauseAtCanary(f, "1.1.0")).Config.Started.NoWayBack(f.Ctx))
		f.Kill("b")
		f.Rest(10 * time.Second)
		f.Upgrade("a", "1.2.0")
	})
	// undone returns a fleet in which rollback --now is accepted while the canary migrates. It then calls ended.
	undone := func(t *testing.T, ended func(*upgrade.Config)) *Servers {
		f := NewSignedServers(t, func(_ string, c *upgrade.Config) {
			if c.Started.Identity.Version == "1.1.0" {
				time.Sleep(20 * time.Second)
				ended(c)
			}
		}, "a", "b")
		f.Begin("a", "1.1.0")
		f.Rest(10 * time.Second)
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{Now: true})
		must(t, err)
		f.Rest(20 * time.Second)
		return f
	}
	scene(t, "a rollback that was accepted first aborts it", func(t *testing.T) {
		undone(t, func(c *upgrade.Config) {
			if c.Started.NoWayBack(t.Context()) == nil {
				t.Error("NoWayBack has succeeded")
			}
		}).Have("a 1.0.0, b 1.0.0")
	})
	scene(t, "an older library migrates despite that rollback", func(t *testing.T) {
		f := undone(t, cutOff)
		forge(f, func(r *runstate.Run) { r.Fleet.Oldest = "1.1.0" })
		f.Rest(time.Second)
		f.Upgrade("a", "1.2.0")
	})
	scene(t, "a fixed release comes from the feed", func(t *testing.T) {
		site := NewSite(t)
		site.Publish("1.2.0")
		f := NewServers(t, func(id string, c *upgrade.Config) {
			c.Cluster = named(id)
			site.Follow(c)
			c.Cluster = nil
		}, "a", "b", "c")
		must(t, f.At(pauseAtCanary(f, "1.1.0")).Config.Started.NoWayBack(f.Ctx))
		f.Kill("b")
		f.Rest(10 * time.Second)
		_, err := f.At("c").Feed().Fetch(f.Ctx, api.FetchOptions{Wait: true})
		if must(t, err); f.Run().Archive.Version != "1.2.0" {
			t.Errorf("on record: %+v", f.Run().Archive)
		}
	})
	scene(t, "a release below the limit is warned of", func(t *testing.T) {
		f := stranded(t)
		f.Stage("a", "1.1.0")
		report, err := f.At("a").Check(f.Ctx, api.CheckOptions{})
		must(t, err)
		wantContains(t, fmt.Sprint(report.Checks), "1.1.0 is older than 1.2.0, which the shared data need")
	})
}
