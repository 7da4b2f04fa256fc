package rolling_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestRefusals(t *testing.T) {
	for reason, c := range map[string]struct {
		edit    func(*Config)
		prepare func(*Cluster)
		opt     api.RestartOptions
	}{
		reasons.RunInProgress: {prepare: func(f *Cluster) { f.Start("m1", StartOptions{PauseAfter: 1}); time.Sleep(time.Minute) }},
		reasons.Baking:        {edit: func(c *Config) { c.BakeTime = time.Hour }, prepare: func(f *Cluster) { f.MustUpgrade("1.1.0") }},
		reasons.OnTrial: {edit: func(c *Config) { UnreadyAs(c, "1.1.0", "warming up") }, prepare: func(f *Cluster) {
			f.Start("m1", StartOptions{})
			f.Rest()
			f.Unstage()
		}},
		reasons.WrongDigest:     {prepare: func(f *Cluster) { f.Machines["m3"].Put("1.2.0") }},
		reasons.MemberUnhealthy: {prepare: func(f *Cluster) { f.SetDowntime(time.Hour); f.At("m3").Dies() }},
		reasons.TwoVoters:       {prepare: func(f *Cluster) { f.Sim.Remove("m3") }},
		reasons.NoSuchMember:    {opt: api.RestartOptions{Members: []string{"m2", ""}}},
		reasons.CheckUnknown:    {opt: api.RestartOptions{Skip: []string{"bussy"}}},
		reasons.PrerequisiteFailed: {edit: func(c *Config) {
			c.Startable = func(context.Context) error { return errors.New("bad setting") }
		}},
	} {
		InBubble(t, reason, func(t *testing.T) {
			f, run := three(t, c.edit)
			if c.prepare != nil {
				c.prepare(f)
			}
			f.Rest()
			_, err := f.At("m1").Restart(f.Ctx, c.opt)
			if RefusedFor(t, err, reason).Remedy == "" || run().Restart != nil {
				t.Errorf("%v, and %+v", err, run().Restart)
			}
		})
	}
}

func TestBesideRuns(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "a staged upgrade waits, and survives the cancellation", func(t *testing.T) {
		f, run := three(t, nil)
		Stage(t, f.At("m1"), "1.1.0")
		f.Rest()
		before, id := stored(f), begin(t, f.At("m1"))
		f.Rest()
		_, err := f.At("m1").Start(f.Ctx, StartOptions{})
		RefusedFor(t, err, reasons.RestartInProgress)
		_, err = f.At("m1").Stage(f.Ctx, http.NoBody, api.StageOptions{})
		RefusedFor(t, err, reasons.RestartInProgress)
		_, err = f.At("m1").Restart(f.Ctx, api.RestartOptions{}) // m2 would miss a later change of the settings
		RefusedFor(t, err, reasons.RestartInProgress)
		RefusedFor(t, f.At("m1").Pause(f.Ctx, api.PauseOptions{}), reasons.RestartInProgress)
		f.Must(f.At("m3").Unstage(f.Ctx, api.UnstageOptions{By: "bob"}))
		ends(t, run, reasons.Cancelled, "cancelled by bob; restarted 1 of 3 members; not restarted: m1 m3")
		f.Must(f.At("m3").Unstage(f.Ctx, api.UnstageOptions{Restart: id}))
		wantStored(f, before)
		_, err = f.At("m1").Start(f.Ctx, StartOptions{})
		if f.Must(err); f.Ends().Status != tracking.Finished || run().Restart != nil {
			t.Errorf("%+v", run())
		}
	})
	InBubble(t, "a cancellation interrupts the drain", func(t *testing.T) {
		interrupted := make(chan error, 1)
		f, run := three(t, func(c *Config) {
			c.Drain = func(ctx context.Context) (func(), error) {
				<-ctx.Done()
				interrupted <- ctx.Err()
				return nil, ctx.Err()
			}
		})
		id := begin(t, f.At("m1"))
		f.Rest()
		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{Restart: id}))
		if ends(t, run, reasons.Cancelled, "0 of 3"); !errors.Is(<-interrupted, context.Canceled) {
			t.Error("clients waited for DrainTimeout")
		}
	})
	InBubble(t, "a rollback does not wait for a long MinHealthy", func(t *testing.T) {
		f, _ := three(t, func(c *Config) { c.MinHealthy = time.Minute })
		f.MustUpgrade("1.1.0")
		begin(t, f.At("m2"))
		time.Sleep(time.Second / 2) // m1 is down
		if r := f.RollsBack("m2", api.RollbackOptions{}); r.Status != tracking.Finished || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Error(r.FinalState)
		}
	})
	InBubble(t, "a rollback without a target cancels nothing", func(t *testing.T) {
		f, run := three(t, nil)
		begin(t, f.At("m1"))
		_, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{Now: true})
		RefusedFor(t, err, reasons.NoPrevious)
		ends(t, run, "", "3 of 3")
	})
	InBubble(t, "automatic updates wait", func(t *testing.T) {
		site := NewSite(t)
		f, run := three(t, func(c *Config) {
			site.Follow(c)
			c.FeedOptions.Interval, c.BusyTimeout = time.Minute, 10*time.Minute
			if c.Started.BootID == "m2-boot1" {
				c.Busy = func(context.Context) string { return "a backup" }
			}
		})
		_, err := f.At("m1").Feed().SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: -1})
		f.Must(err)
		begin(t, f.At("m1"))
		site.Publish("1.1.0")
		time.Sleep(9 * time.Minute)
		if r := run(); r.Status != tracking.None || !r.Restart.InProgress() {
			t.Fatalf("%+v", r)
		}
		if time.Sleep(15 * time.Minute); f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" || len(f.Out) != 6 {
			t.Errorf("%s after restarts of %v", f.Versions(), f.Out)
		}
	})
}

func TestSeries(t *testing.T) {
	InBubble(t, "a caller cannot overlook a restart, and a cancellation begins a new series", func(t *testing.T) {
		f, run := three(t, nil)
		first := begin(t, f.At("m1"), "m2")
		ends(t, run, "", "1 of 1")
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Follows: "none"})
		RefusedFor(t, err, reasons.RestartInProgress)
		second, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Follows: first, Members: []string{"m3"}})
		f.Must(err)
		time.Sleep(5 * time.Second)
		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{Restart: second}))
		if r := ends(t, run, "", "1 of 1"); r.Series != first {
			t.Errorf("%+v", r)
		}
		if third := begin(t, f.At("m1")); run().Restart.Series != third {
			t.Errorf("%+v", run().Restart)
		}
	})
}

func TestFleet(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "the target stays, and a late member catches up afterwards", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		target := f.Upgrade("a", "1.1.0").Fleet.Target.Digest
		f.Rest(10 * time.Second)
		f.Restarts()
		begin(t, f.At("a"))
		f.Add("d", "1.0.0")
		ends(t, f.Run, "", "3 of 3")
		if f.Rest(time.Minute); f.Run().Fleet.Target.Digest != target {
			t.Error("the target has changed")
		}
		if got := f.Restarts(); got != "a c b d" {
			t.Errorf("restarted %s", got)
		}
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0, d 1.1.0")
	})
	InBubble(t, "a member that leaves is skipped, and one that is unreachable is no success", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c", "d", "e", "f")
		begin(t, f.At("a"))
		f.Terminate("d")
		f.Link("c").SetAway(true)
		ends(t, f.Run, reasons.MemberUnhealthy, "restarted 4 of 6 members; not restarted: c")
	})
	InBubble(t, "a named member that leaves is no success", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c", "d")
		begin(t, f.At("a"), "b", "d")
		f.Terminate("d")
		ends(t, f.Run, reasons.NoSuchMember, "restarted 1 of 2")
	})
	InBubble(t, "a member that is replaced after its restart stops the others", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *Config) { c.ConfirmTimeout = time.Minute }, "a", "b", "c", "d")
		begin(t, f.At("a"))
		f.Until(inState("b", tracking.Rejoining))
		f.Terminate("b")
		ends(t, f.Run, reasons.MemberTimeout, "b is down; restarted 0 of 4")
	})
	InBubble(t, "members that are all unready are fixed by it", func(t *testing.T) {
		f := NewServers(t, func(id string, c *Config) {
			if c.Started.BootID == id+"-boot1" {
				c.Ready = func(context.Context) error { return errors.New("the password has expired") }
			}
		}, "a", "b", "c")
		begin(t, f.At("a"))
		ends(t, f.Run, "", "3 of 3")
	})
}
