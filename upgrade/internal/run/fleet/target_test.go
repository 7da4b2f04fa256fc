package fleet_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// pauseAtCanary upgrades one member to version, and returns it once the run has paused.
func pauseAtCanary(f *Servers, version string) string {
	f.Stage("a", version)
	start(f, "a", upgrade.StartOptions{PauseAfter: 1})
	return f.Until(func(r runstate.Run) bool { return r.Wish == tracking.Pause }).LastMember
}

// unreadyAs makes the Ready hook of version fail while unready is set.
func unreadyAs(version string, unready *atomic.Bool) func(string, *upgrade.Config) {
	return func(id string, c *upgrade.Config) {
		if c.Started.Identity.Version == version {
			unreadyWhile(id, unready)(id, c)
		}
	}
}

func TestRollbackTarget(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	goesTo := func(f *Servers, want string) {
		f.T.Helper()
		if way := status(f, "a").Rollback; way.To != want {
			f.T.Fatalf("a rollback would do %+v, want %s", way, want)
		}
	}
	scene(t, "has failed on one late member", func(t *testing.T) {
		f := twiceUpgraded(t, func(id string, c *upgrade.Config) {
			if id == "d" {
				UnreadyAs(c, "1.2.0", "no licence")
			}
		}, "a", "b")
		f.Add("d", "1.0.0")
		f.Rest(90 * time.Second)
		f.Upgrade("a", "1.3.0")
		wantContains(t, rollBack(f, "a").FinalState, "1.2.0 on a b", "skipped: d")
	})
	scene(t, "was rolled back locally on every member, without a run", func(t *testing.T) {
		var unready atomic.Bool
		f := NewSignedServers(t, unreadyAs("1.2.0", &unready), "a")
		f.Upgrade("a", "1.1.0")
		f.Upgrade("a", "1.2.0")
		unready.Store(true)
		f.Replace("1.1.0", "a")
		f.Rest(time.Minute)
		f.Upgrade("a", "1.3.0")
		goesTo(f, "1.1.0")
	})
	scene(t, "is older than a commit of new images", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a")
		f.Replace("1.3.0", "a")
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		f.Upgrade("a", "1.4.0")
		goesTo(f, "1.3.0")
	})
	scene(t, "after the canary of a cancelled run has rejoined", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "b")
		canary := pauseAtCanary(f, "1.3.0")
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		f.Rest(time.Second)
		f.Stage("a", "1.4.0")
		f.Terminate(canary)
		f.Start(canary)
		f.Rest(time.Second)
		goesTo(f, "1.2.0")
	})
	scene(t, "stays rejected if its second upgrade does not finish", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "b")
		rollBack(f, "a")
		pauseAtCanary(f, "1.2.0")
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		f.Add("d", "1.2.0")
		if f.Rest(20 * time.Second); f.Machine("d").Installed() != "1.1.0" {
			t.Error("a new machine stays on the rejected release")
		}
	})
	scene(t, "was committed after its rollback had failed", func(t *testing.T) {
		var unready atomic.Bool
		f := twiceUpgraded(t, unreadyAs("1.1.0", &unready), "a", "b")
		unready.Store(true)
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		must(t, err)
		f.Ends(tracking.Failed)
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		f.Upgrade("a", "1.3.0")
		goesTo(f, "1.2.0")
	})
	scene(t, "versions have no order", func(t *testing.T) {
		f := NewServers(t, nil, "a")
		f.Upgrade("a", "apple")
		f.Upgrade("a", "pear")
		rollBack(f, "a")
		f.Upgrade("a", "plum")
		rollBack(f, "a")
		f.Have("a apple")
	})
}
