package fleet_test

import (
	"io/fs"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

func cutOff(c *upgrade.Config) { c.Fleet.(*fleettest.Handle).SetAway(true) }

type readOnly struct{ upgrade.Fleet }

func (f readOnly) Record() tracking.Store {
	return trackingtest.Faulty(f.Fleet.Record(), func(op, _ string) (bool, error) {
		if op == trackingtest.OpSwap {
			return false, fs.ErrPermission
		}
		return true, nil
	})
}

func TestBinaryThatNeverReadsTheRecord(t *testing.T) {
	tiertest.Slow(t)
	// canary returns once b runs 1.1.0, whose start is changed by edit. ConfirmTimeout is a minute.
	canary := func(t *testing.T, edit func(*upgrade.Config)) *Servers {
		f := NewSignedServers(t, func(_ string, c *upgrade.Config) {
			c.MinHealthy = 20 * time.Second
			if c.Started.Identity.Version == "1.1.0" {
				edit(c)
			}
		}, "a", "b")
		f.Begin("a", "1.1.0")
		f.Rest(10 * time.Second)
		f.Have("a 1.0.0, b 1.1.0")
		return f
	}
	rolledBack := func(f *Servers, blamed int) {
		f.T.Helper()
		r := f.Ends(tracking.Failed)
		wantContains(f.T, r.Reason+r.FinalState, reasons.PutBack, "could not use the fleet's database")
		if failed := f.At("b").Journal().Failed; len(failed) != blamed {
			f.T.Errorf("blamed: %v", failed)
		}
	}
	stays := func(f *Servers, want string) {
		f.T.Helper()
		f.Rest(2 * time.Minute)
		f.Have(want)
		must(f.T, f.At("b").Healthy(f.Ctx))
	}
	scene(t, "gets no clients, is rolled back and blamed", func(t *testing.T) {
		f := canary(t, cutOff)
		if f.Rest(45 * time.Second); f.At("b").Healthy(f.Ctx) == nil {
			t.Error("it is healthy for the load balancer, or was rolled back early")
		}
		f.Rest(10 * time.Second)
		f.Have("a 1.0.0, b 1.0.0")
		rolledBack(f, 1)
	})
	scene(t, "also if it can only read", func(t *testing.T) {
		f := canary(t, func(c *upgrade.Config) { c.Fleet = readOnly{c.Fleet} })
		if f.At("b").Healthy(f.Ctx) == nil {
			t.Error("it is healthy for the load balancer")
		}
		rolledBack(f, 1)
	})
	scene(t, "is excused in an outage", func(t *testing.T) {
		f := canary(t, cutOff)
		f.Backend.SetAway(true)
		f.Rest(time.Minute)
		f.Backend.SetAway(false)
		if rolledBack(f, 0); !f.At("b").Journal().Setback.Excused {
			t.Error("automatic updates would not retry it")
		}
	})
	scene(t, "gains no time by restarts", func(t *testing.T) {
		f := canary(t, cutOff)
		for range 3 {
			f.Terminate("b")
			f.Start("b")
			f.Rest(25 * time.Second)
		}
		f.Have("a 1.0.0, b 1.0.0")
		rolledBack(f, 1)
	})
	scene(t, "stays if an earlier start has read it", func(t *testing.T) {
		var again atomic.Bool
		f := canary(t, func(c *upgrade.Config) {
			if again.Swap(true) {
				cutOff(c)
			}
		})
		f.Kill("b")
		f.Start("b")
		stays(f, "a 1.0.0, b 1.1.0")
	})
	scene(t, "is not blamed if it crashes before its rollback, and then connects", func(t *testing.T) {
		var again atomic.Bool
		f := canary(t, func(c *upgrade.Config) {
			if !again.Swap(true) {
				cutOff(c)
			}
		})
		f.Kill("b")
		f.Machine("b").Rewrite(func(j *journal.Journal) { j.Fleet.Suspect.Program = j.New })
		f.Start("b")
		if f.Ends(tracking.Finished); len(f.At("b").Journal().Failed) > 0 {
			t.Error("the accepted binary is blamed")
		}
	})
	scene(t, "stays after NoWayBack", func(t *testing.T) {
		stays(canary(t, func(c *upgrade.Config) {
			must(t, c.Started.NoWayBack(t.Context()))
			cutOff(c)
		}), "a 1.0.0, b 1.1.0")
	})
	m := tiertest.NewMatrix(t, "stays in a rollback, on a machine from the image 1.2.0")
	for _, image := range []string{"1.1.0", "1.2.0"} {
		m.Run("stays in a rollback, on a machine from the image "+image, bubble(func(t *testing.T) {
			f := NewSignedServers(t, func(_ string, c *upgrade.Config) {
				if c.Started.UpgradedFrom == "1.2.0" {
					cutOff(c)
				}
			}, "a")
			f.Upgrade("a", "1.1.0")
			f.Upgrade("a", "1.2.0")
			f.Add("b", image)
			f.Rest(20 * time.Second)
			_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
			must(t, err)
			stays(f, "a 1.2.0, b 1.1.0")
		}))
	}
}
