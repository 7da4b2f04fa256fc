package fleet_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A dependency is something that the Ready hook needs.
type dependency struct {
	down  atomic.Bool
	trips atomic.Int32 // it fails at so many starts of 1.1.0
}

func (d *dependency) edit(c *upgrade.Config) {
	if c.Started.Identity.Version == "1.1.0" && d.trips.Add(-1) >= 0 {
		d.down.Store(true)
	}
	c.Ready = func(context.Context) error {
		if d.down.Load() {
			return errors.New("no cache")
		}
		return nil
	}
}

// stopFor stops members for d, which is much faster to simulate than running them.
func stopFor(f *Servers, d time.Duration, ids ...string) {
	for _, id := range ids {
		f.Terminate(id)
	}
	f.Rest(d)
	for _, id := range ids {
		f.Start(id)
	}
}

func TestExcusedReleaseIsRetried(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	m := tiertest.NewMatrix(t, "trial")
	for _, when := range []string{"trial", "bake time"} {
		m.Run(when, bubble(func(t *testing.T) {
			site, d := NewSite(t), new(dependency)
			site.Publish("1.1.0")
			f := NewServers(t, func(id string, c *upgrade.Config) {
				c.Cluster, c.ConfirmTimeout = named(id), time.Minute
				site.Follow(c)
				c.Cluster = nil
				d.edit(c)
			}, "a", "b")
			if when == "trial" {
				d.trips.Store(1)
			}
			policy := api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: 4 * time.Minute}
			_, err := f.At("a").Feed().SetPolicy(f.Ctx, policy)
			must(t, err)
			f.Until(func(r runstate.Run) bool { return !r.Ended.IsZero() })
			d.down.Store(true)
			f.Rest(5 * time.Minute)
			d.down.Store(false)
			f.Rest(3 * time.Minute)
			f.Have("a 1.0.0, b 1.0.0")
			status, err := f.At("b").Feed().Available(f.Ctx, false)
			must(t, err)
			wantContains(t, status.Waiting.Message, "try 2 of 3")
			stopFor(f, 24*time.Hour, "a", "b")
			f.Rest(5 * time.Minute)
			f.Have("a 1.1.0, b 1.1.0")
		}))
	}
}

func TestExcusedMemberCatchesUpAgain(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for trips, want := range map[int32]string{2: "a 1.1.0, late 1.1.0", 3: "a 1.1.0, late 1.0.0"} {
		InBubble(t, want, func(t *testing.T) { // not in parallel: Skew steps the clocks of all bubbles
			d := new(dependency)
			d.trips.Store(trips)
			f := NewSignedServers(t, func(id string, c *upgrade.Config) {
				if id == "late" {
					d.edit(c)
				}
			}, "a")
			f.Upgrade("a", "1.1.0")
			f.Add("late", "1.0.0")
			for try := range 3 {
				f.Rest(10 * time.Minute)
				if try < 2 {
					Skew.Store(int64(240 * time.Hour)) // a step of the clock does not bring the retry forward
					f.Rest(time.Minute)
					Skew.Store(0)
					wantContains(t, f.Status("a", "late").Behind, "it is retried at")
				}
				d.down.Store(false)
				stopFor(f, 24*time.Hour-12*time.Minute, "late", "a")
				f.Rest(2 * time.Minute)
			}
			f.Rest(10 * time.Minute)
			f.Have(want)
		})
	}
}

// Exits of unknown cause do not bar a release, but a member must not keep installing it by itself.
func TestUnexplainedRollbackIsNotRetried(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	InBubble(t, "late member", func(t *testing.T) {
		d := new(dependency)
		d.trips.Store(1)
		f := NewSignedServers(t, func(id string, c *upgrade.Config) {
			if id == "late" {
				d.edit(c)
			}
		}, "a")
		f.Upgrade("a", "1.1.0")
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		if !f.At("late").Guard.OnTrial() {
			t.Fatalf("the member is not on trial: %+v", f.At("late").Journal())
		}

		why := journal.CauseDied.Failure("died").InDoubt("its exit status is unknown")
		must(t, f.At("late").EditJournal(func(j *journal.Journal) { j.Failure = why }))
		d.down.Store(false)
		stopFor(f, time.Second, "late")
		f.Rest(10 * time.Minute)

		f.Have("a 1.1.0, late 1.0.0")
		wantContains(t, f.Status("a", "late").Behind, "is not tried again without an upgrade: it died")
	})
}
