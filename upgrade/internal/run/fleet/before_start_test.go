package fleet_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A careful application calls CatchUp on the member "late" before it opens its data.
type careful struct {
	backend *fleettest.Memory // set before that member starts
	offline atomic.Bool       // it cannot reach the database

	mu     sync.Mutex
	opened []string // the versions that have opened the data
	err    error    // with which the last start has exited
	took   time.Duration
}

func (a *careful) edit(id string, c *upgrade.Config) {
	if id != "late" {
		return
	}
	ctx, exec := context.WithCancel(context.Background())
	defer exec()
	early, began, handle := *c, time.Now(), a.backend.Handle()
	handle.SetAway(a.offline.Load())
	early.Fleet = handle
	early.Ready = func(context.Context) error { panic("Ready was called before the start") }
	early.Restart.Restart = func(restart context.Context, path string) error {
		exec()
		return c.Restart.Restart(restart, path)
	}
	err := upgrade.CatchUp(ctx, early, nil)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		a.err, a.took = err, time.Since(began)
		_ = c.Restart.Restart(ctx, "") // it exits, and its supervisor starts it again
	default:
		a.opened = append(a.opened, c.Started.Identity.Version)
	}
}

func (a *careful) hasOpened(t *testing.T, want ...string) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Equal(a.opened, want) {
		t.Errorf("%v have opened the data, want %v; last error: %v", a.opened, want, a.err)
	}
}

// hasExited fails unless the last start has waited for a minute, and has then exited with those words.
func (a *careful) hasExited(t *testing.T, words ...string) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil || a.took < time.Minute || a.took > time.Minute+5*time.Second {
		t.Fatalf("it has exited after %v with: %v", a.took, a.err)
	}
	wantContains(t, a.err.Error(), words...)
}

func TestCatchUpBeforeStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	upgraded := func(t *testing.T, commit bool, edit func(string, *upgrade.Config)) (*careful, *Servers) {
		app := new(careful)
		f := NewSignedServers(t, func(id string, c *upgrade.Config) {
			if edit != nil {
				edit(id, c)
			}
			app.edit(id, c)
		}, "a", "b")
		app.backend = f.Backend
		if f.Upgrade("a", "1.1.0"); commit {
			must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		}
		return app, f
	}
	scene(t, "only the target opens the data", func(t *testing.T) {
		app, f := upgraded(t, false, nil)
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		app.hasOpened(t, "1.1.0")
		f.Upgrade("a", "1.2.0")
		app.hasOpened(t, "1.1.0", "1.2.0")
	})
	scene(t, "also while an upgrade is paused", func(t *testing.T) {
		app, f := upgraded(t, false, nil)
		pauseAtCanary(f, "1.2.0")
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		app.hasOpened(t, "1.1.0")
	})
	scene(t, "and not the required release on the way", func(t *testing.T) {
		tiertest.Need(t, tiertest.Proof)
		app := new(careful)
		f := newPublished(t, app.edit, "a", "b")
		app.backend = f.Backend
		f.rotate()
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		f.started("late", "1.0.0", "1.2.0", "1.3.0")
		app.hasOpened(t, "1.3.0")
	})
	scene(t, "a binary that can use the data starts if it cannot catch up", func(t *testing.T) {
		app, f := upgraded(t, false, distrusting(t, "late"))
		f.Add("late", "1.0.0")
		f.Rest(5 * time.Second)
		app.hasOpened(t, "1.0.0")
		if j := f.At("late").Journal(); j.Fleet.Waited {
			t.Error("its next start would not try")
		}
	})
	scene(t, "an outdated one does not, and the status shows it", func(t *testing.T) {
		app, f := upgraded(t, true, distrusting(t, "late"))
		var start sync.WaitGroup
		start.Go(func() { f.Add("late", "1.0.0") })
		f.Rest(30 * time.Second)
		wantDrift(f, "late", "1.1.0", "not trusted here")
		start.Wait()
		app.hasExited(t, "the shared data need 1.1.0", "not trusted here")
		app.hasOpened(t)
	})
	scene(t, "nor one that a paused migration has left without a target", func(t *testing.T) {
		app, f := upgraded(t, false, func(_ string, c *upgrade.Config) {
			if c.Started.Identity.Version == "1.2.0" {
				must(t, c.Started.NoWayBack(t.Context()))
			}
		})
		pauseAtCanary(f, "1.2.0")
		f.Add("late", "1.0.0")
		app.hasExited(t, "to 1.2.0 has to finish first; resume it")
		app.hasOpened(t)
	})
	scene(t, "nor one that hears nothing", func(t *testing.T) {
		app, f := upgraded(t, false, nil)
		app.offline.Store(true)
		f.Add("late", "1.1.0")
		app.hasExited(t, "cannot tell whether this binary is outdated")
		app.hasOpened(t)
	})
	scene(t, "unless its exit would count as a crash", func(t *testing.T) {
		app, f := upgraded(t, false, nil)
		f.Add("late", "1.1.0")
		app.offline.Store(true)
		f.Upgrade("a", "1.2.0")
		app.hasOpened(t, "1.1.0", "1.2.0")
	})
}

func TestWorkersLearnWhenToStop(t *testing.T) {
	scene(t, "and check warns until they ask", func(t *testing.T) {
		var early atomic.Bool
		f := NewSignedServers(t, func(id string, c *upgrade.Config) {
			if id == "c" && c.Started.Identity.Version == "1.0.0" {
				early.Store(c.Started.Outdated())
			}
			if c.Started.Identity.Version == "1.1.0" {
				must(t, c.Started.NoWayBack(t.Context()))
			}
		}, "a", "b", "c")
		must(t, f.At("a").Healthy(f.Ctx)) // a health route stops no worker
		f.At("b").Config.Started.Outdated()
		report, err := f.At("a").Check(f.Ctx, api.CheckOptions{})
		must(t, err)
		warned := slices.DeleteFunc(report.Checks, func(k api.Check) bool { return k.ID != api.CheckGate })
		if len(warned) != 1 || warned[0].Member != "a" || !report.Ready {
			t.Errorf("ready: %v; warnings: %+v", report.Ready, warned)
		}
		outdated := func(id string) bool { return f.At(id).Config.Started.Outdated() }
		if !early.Load() || outdated("c") {
			t.Errorf("outdated before it has heard from the fleet: %v; afterwards: %v", early.Load(), outdated("c"))
		}
		canary := pauseAtCanary(f, "1.1.0")
		if f.Rest(2 * time.Second); outdated(canary) || !outdated("a") {
			t.Errorf("after NoWayBack: the canary %v, another member %v", outdated(canary), outdated("a"))
		}
		must(t, f.At("a").Resume(f.Ctx, api.PauseOptions{}))
		if f.Ends(tracking.Finished); outdated("a") {
			t.Error("it is outdated after its upgrade")
		}
	})
}
