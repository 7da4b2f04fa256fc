package rolling_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// wantStillDrained fails the test unless the latest process of m2 is drained, and keeps m3 from being drained.
func wantStillDrained(t *testing.T, f *Cluster) {
	t.Helper()
	wantRefusal(t, askToDrain(f.At("m3"), api.DrainOptions{}, 5*time.Minute), reasons.DrainPending)
	wantHolder(t, f.Machines["m1"].Run, "m2")
	wantRefusal(t, f.At("m2").Healthy(f.Ctx), reasons.Drained)
}

func TestCrashWhileDrained(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "crashes leave the member drained, until it is asked to stop", func(t *testing.T) {
		f, run := three(t, nil)
		mustDrain(t, f.At("m2"))

		for range 2 {
			f.At("m2").Dies()
			wantStillDrained(t, f)
		}
		if wait := run().Restart.Turn.Waiting; wait == nil || !strings.Contains(wait.Message, "no request to stop is on record") {
			t.Errorf("the turn waits for %+v", wait)
		}
		mustDrain(t, f.At("m2")) // a repeated request gets the same answer

		reboot(f, "m2", 10*time.Second)
		ends(t, run, "", "back in service")
	})

	InBubble(t, "an orderly exit after an error is no requested stop", func(t *testing.T) {
		f, _ := three(t, nil)
		defer f.At("m2").Guard.AskedToEndBy(context.Background())()
		mustDrain(t, f.At("m2"))

		f.At("m2").Fails()
		f.At("m2").End()
		wantStillDrained(t, f)
	})

	InBubble(t, "a crash is forgiven if the machine has booted since", func(t *testing.T) {
		var machineBoot atomic.Value
		machineBoot.Store("first")
		f, run := three(t, func(c *Config) { GuardOf(c.Started).MachineBoot = machineBoot.Load().(string) })
		mustDrain(t, f.At("m2"))

		f.At("m2").Dies()
		wantStillDrained(t, f)

		machineBoot.Store("second")
		f.At("m2").Dies()
		ends(t, run, "", "back in service")
	})

	InBubble(t, "a process that could not start again stays drained too", func(t *testing.T) {
		var broken atomic.Bool
		f, _ := three(t, func(c *Config) {
			c.Startable = func(context.Context) error {
				if broken.Load() && c.Cluster.Self() == "m2" {
					return errors.New("bad port")
				}
				return nil
			}
		})
		mustDrain(t, f.At("m2"))

		broken.Store(true)
		f.At("m2").Dies()
		wantStillDrained(t, f)
	})

	InBubble(t, "in a fleet", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		mustDrain(t, f.At("b"))

		f.At("b").Dies()
		f.Rest(5 * time.Minute)
		wantHolder(t, f.Run, "b")

		f.Terminate("b")
		f.Start("b")
		ends(t, f.Run, "", "back in service")
	})
}

// leftOut returns a cluster of five that is rolling back from 1.1.0, beside its drained member m2.
func leftOut(t *testing.T) *Cluster {
	f := Upgraded(t, "m1", "m2", "m3", "m4", "m5")
	mustDrain(t, f.At("m2"))
	_, err := f.At("m3").Rollback(f.Ctx, api.RollbackOptions{By: "alice"})
	f.Must(err)
	return f
}

func TestRollbackOnReturn(t *testing.T) {
	tiertest.Slow(t)
	const allOld = "m1 1.0.0, m2 1.0.0, m3 1.0.0, m4 1.0.0, m5 1.0.0"

	for name, beforeReboot := range map[string]func(*Cluster){
		"after the rollback":  func(f *Cluster) { f.Ends() },
		"during the rollback": func(*Cluster) {},
		"after a crash":       func(f *Cluster) { f.Ends(); f.At("m2").Dies(); time.Sleep(time.Minute) },
	} {
		InBubble(t, "a member that returns "+name+" rolls back before the next drain", func(t *testing.T) {
			f := leftOut(t)
			beforeReboot(f)
			if got := f.Machines["m2"].Installed(); got != "1.1.0" {
				t.Fatalf("m2 has %s before its reboot", got)
			}

			reboot(f, "m2", time.Second)
			for f.Machines["m1"].Run().Restart.InProgress() {
				time.Sleep(time.Second)
			}
			run := f.Machines["m1"].Run()
			if f.Versions() != allOld || run.Status != tracking.Finished || run.Restart.Done != 1 {
				t.Fatalf("%s after the drain %+v:\n%s", f.Versions(), run.Restart, f.Machines["m1"].Transcript())
			}
			f.TranscriptHas("run.note", "m2 was drained during rollback")
			f.Must(askToDrain(f.At("m4"), api.DrainOptions{}, 20*time.Second))
		})
	}

	InBubble(t, "a rollback that needs the member for its quorum goes on, and the member follows", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3", "m4", "m5")
		mustDrain(t, f.At("m2"))
		f.Once(InState("m3", tracking.Prepared), func() { f.Sim.SetHealthy("m4", false) })
		_, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{})
		f.Must(err)
		time.Sleep(time.Minute)

		reboot(f, "m2", time.Second)
		time.Sleep(time.Minute)
		if got := f.Machines["m3"].Installed(); got != "1.0.0" {
			t.Fatalf("m3 has %s:\n%s", got, f.Machines["m1"].Transcript())
		}

		f.Sim.SetHealthy("m4", true)
		time.Sleep(5 * time.Minute)
		if f.Versions() != allOld {
			t.Fatalf("%s:\n%s", f.Versions(), f.Machines["m1"].Transcript())
		}
	})

	InBubble(t, "it lapses with cancel, and the member does not become the leader", func(t *testing.T) {
		f := leftOut(t)
		f.Ends()
		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
		reboot(f, "m2", time.Second)
		time.Sleep(5 * time.Minute)
		if got := f.Machines["m2"].Installed(); got != "1.1.0" {
			t.Fatalf("m2 has %s", got)
		}

		f.Sim.Lead("m1") // m2 is the first other voter by name
		f.Rest()
		mustDrain(t, f.At("m1"))
		if f.Leader() == "m2" {
			t.Fatal("the drain has made the release that was rolled back the leader")
		}
	})

	InBubble(t, "it lapses if the rollback is cancelled", func(t *testing.T) {
		f := leftOut(t)
		f.Must(f.At("m5").Unstage(f.Ctx, api.UnstageOptions{}))
		f.AwaitRemoved()

		reboot(f, "m2", time.Second)
		ends(t, f.Machines["m1"].Run, "", "back in service")
		time.Sleep(5 * time.Minute)
		if got := f.Machines["m2"].Installed(); got != "1.1.0" {
			t.Fatalf("m2 has %s", got)
		}
	})
}
