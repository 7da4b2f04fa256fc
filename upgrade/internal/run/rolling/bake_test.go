package rolling_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestRestartInABakeTime(t *testing.T) {
	tiertest.Slow(t)
	// baking returns a server in its bake time, which is not ready while unready is set.
	baking := func(t *testing.T) (f *Cluster, unready *atomic.Bool) {
		unready = new(atomic.Bool)
		f = NewClusterWith(t, func(c *Config) {
			c.BakeTime, c.Startable = 20*time.Minute, func(context.Context) error { return nil }
			c.Ready = func(context.Context) error {
				if unready.Load() && c.Started.Identity.Version == "1.1.0" {
					return errors.New("a bad setting")
				}
				return nil
			}
		}, "m1")
		f.MustUpgrade("1.1.0")
		time.Sleep(time.Minute)
		return f, unready
	}
	crash := func(f *Cluster, times int) {
		for range times {
			time.Sleep(5 * time.Second)
			f.At("m1").Dies()
		}
	}
	runs := func(f *Cluster, version string) {
		f.T.Helper()
		if time.Sleep(time.Minute); f.Versions() != "m1 "+version {
			f.T.Fatalf("%s, want %s", f.Versions(), version)
		}
	}
	unreadyAfter := func(d time.Duration) func(*Cluster, *atomic.Bool) {
		return func(_ *Cluster, unready *atomic.Bool) {
			time.Sleep(d)
			unready.Store(true)
			time.Sleep(30 * time.Minute)
			unready.Store(false)
		}
	}
	for name, start := range map[string]func(*Cluster, *atomic.Bool){
		"succeeds":         func(f *Cluster, _ *atomic.Bool) { ends(f.T, f.Machines["m1"].Run, "", "1 of 1") },
		"crashes":          func(f *Cluster, _ *atomic.Bool) { crash(f, 8) },
		"is never ready":   unreadyAfter(time.Second / 2),
		"is briefly ready": unreadyAfter(5 * time.Second),
	} {
		InBubble(t, "only later crashes count if the start "+name, func(t *testing.T) {
			f, unready := baking(t)
			begin(t, f.At("m1"))
			start(f, unready)
			runs(f, "1.1.0")
			r, err := f.At("m1").PeerReport(f.Ctx)
			if f.Must(err); r.Bake == nil || r.Bake.Crashes > 0 || r.Bake.Alarm != "" {
				t.Fatalf("the bake time: %+v", r.Bake)
			}
			crash(f, 3)
			runs(f, "1.0.0")
		})
	}
	InBubble(t, "a release that was already unready is still rolled back", func(t *testing.T) {
		f, unready := baking(t)
		unready.Store(true)
		time.Sleep(time.Minute)
		begin(t, f.At("m1"))
		time.Sleep(10 * time.Minute)
		runs(f, "1.0.0")
	})
	InBubble(t, "so is one whose crashes have raised the alarm", func(t *testing.T) {
		f, _ := baking(t)
		crash(f, 2)
		runs(f, "1.1.0")
		begin(t, f.At("m1"))
		crash(f, 1)
		runs(f, "1.0.0")
	})
	InBubble(t, "the hook cannot be skipped", func(t *testing.T) {
		f, _ := baking(t)
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Skip: []string{api.CheckNextStart}})
		RefusedFor(t, err, reasons.Baking)
	})
}
