package fleet_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// upgradeWith brings the fleet to version with the options o.
func upgradeWith(f *Servers, version string, o upgrade.StartOptions) runstate.Run {
	f.T.Helper()
	f.Stage("a", version)
	start(f, "a", o)
	return f.Ends(tracking.Finished)
}

// addLate starts machines with 1.0.0, and returns those that have restarted before the first trial can have ended.
func addLate(f *Servers, ids ...string) []string {
	f.Restarts()
	for _, id := range ids {
		f.Add(id, "1.0.0")
	}
	f.Rest(8 * time.Second)
	return slices.Sorted(slices.Values(strings.Fields(f.Restarts())))
}

func TestLateMemberSharesTheBakeTime(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const bakeTime = 4 * time.Minute
	scene(t, "and has the fleet rolled back", func(t *testing.T) {
		var unready atomic.Bool
		f := NewSignedServers(t, func(id string, c *upgrade.Config) {
			if c.Started.Identity.Version == "1.2.0" {
				unreadyWhile("late", &unready)(id, c)
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		upgradeWith(f, "1.2.0", upgrade.StartOptions{BakeTime: bakeTime})
		f.Rest(time.Minute)
		f.Add("late", "1.0.0")
		f.Rest(10 * time.Second)
		others, own := f.Status("a", "b").Bake, f.Status("a", "late").Bake
		if own == nil || own.Until.Sub(others.Until).Abs() > 10*time.Second {
			t.Fatalf("its bake time is %+v, that of the others %+v", own, others)
		}
		unready.Store(true)
		f.Rest(bakeTime)
		f.Have("a 1.1.0, b 1.1.0, late 1.1.0")
	})
	for name, end := range map[string]func(*Servers){
		"but not after its end": func(f *Servers) { f.Rest(bakeTime) },
		"but not after a commit": func(f *Servers) {
			must(f.T, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
			f.Stage("a", "1.2.0") // the record no longer shows the commit
		},
		"but not that of an earlier run": func(f *Servers) { // as if an older library had finished a later run
			forge(f, func(r *runstate.Run) { r.Fleet.SetBy = "LATER" })
		},
	} {
		scene(t, name, func(t *testing.T) {
			f := NewSignedServers(t, nil, "a", "b")
			upgradeWith(f, "1.1.0", upgrade.StartOptions{BakeTime: bakeTime})
			end(f)
			f.Add("late", "1.0.0")
			f.Rest(10 * time.Second)
			if f.Have("a 1.1.0, b 1.1.0, late 1.1.0"); f.At("late").Journal().Bake.Run != "" {
				t.Errorf("it has the bake time %+v", f.At("late").Journal().Bake)
			}
		})
	}
}

func TestLimitsHoldBackMembersThatServe(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	zoned := func(id string, c *upgrade.Config) { c.Zone, c.MinAvailable = id[len(id)-1:], "1" }
	late := []string{"l1x", "l2x", "l3y", "l4z", "l5z"}
	const all = "a 1.1.0, b 1.1.0, l1x 1.1.0, l2x 1.1.0, l3y 1.1.0, l4z 1.1.0, l5z 1.1.0"
	for _, c := range []struct {
		rollout tracking.Rollout
		commit  bool
		first   string
		waits   string // the status text of l3y
	}{
		{tracking.Rollout{}, false, "[l1x l2x l3y]", ""},
		{tracking.Rollout{ByZone: true}, false, "[l1x l2x]", "which is in another zone"},
		{tracking.Rollout{MaxDown: "1"}, false, "[l1x]", "max-down is 1"},
		{tracking.Rollout{ByZone: true, MaxDown: "1"}, true, fmt.Sprint(late), ""},
	} {
		scene(t, fmt.Sprintf("%+v, outdated: %v", c.rollout, c.commit), func(t *testing.T) {
			f := NewServers(t, zoned, "a", "b")
			if upgradeWith(f, "1.1.0", upgrade.StartOptions{Rollout: c.rollout}); c.commit {
				must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
			}
			if got := fmt.Sprint(addLate(f, late...)); got != c.first {
				t.Errorf("%s have restarted first, want %s", got, c.first)
			}
			if wantContains(t, f.Status("a", "l3y").Behind, c.waits); !c.commit {
				wantContains(t, f.Status("a", "l5z").Behind, "waits for the members that are catching up")
			}
			f.Rest(90 * time.Second)
			f.Have(all)
		})
	}
	scene(t, "the slots of lost machines are freed", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *upgrade.Config) { c.MinAvailable, c.ConfirmTimeout = "1", time.Minute }, "a", "b")
		f.Upgrade("a", "1.1.0")
		for _, id := range addLate(f, "l1", "l2", "l3") {
			f.Kill(id)
		}
		f.Add("next", "1.0.0")
		if f.Rest(50 * time.Second); f.Machine("next").Installed() != "1.0.0" {
			t.Error("a slot was freed while its member could still be on trial")
		}
		if f.Rest(30 * time.Second); f.Machine("next").Installed() != "1.1.0" {
			t.Errorf("the slots are %v", f.Run().Fleet.CatchingUp)
		}
	})
}

func TestMemberThatIsNotReadyFollowsARollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "from the binary of its image", func(t *testing.T) {
		var unready atomic.Bool
		f := NewSignedServers(t, unreadyAs("1.0.0", &unready), "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Upgrade("a", "1.2.0")
		f.Add("late", "1.0.0")
		f.Rest(10 * time.Second)
		f.Terminate("late")
		rollBack(f, "a")
		f.Machine("late").Put("1.0.0")
		must(t, f.At("late").EditJournal(func(j *journal.Journal) { j.Fleet.Program = "" })) // not a manual installation
		unready.Store(true)
		f.Start("late")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, late 1.1.0")
	})
}

func TestOutdatedMemberDoesNotWaitForAnUpgrade(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "that is paused", func(t *testing.T) {
		f := NewSignedServers(t, nil, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		pauseAtCanary(f, "1.2.0")
		f.Add("late", "1.0.0")
		f.Rest(10 * time.Second)
		f.Have("a 1.2.0, b 1.1.0, c 1.1.0, late 1.1.0")
		must(t, f.At("late").Healthy(context.Background()))
		must(t, f.At("a").Resume(f.Ctx, api.PauseOptions{}))
		f.Ends(tracking.Finished)
		f.Have("a 1.2.0, b 1.2.0, c 1.2.0, late 1.2.0")
	})
}
