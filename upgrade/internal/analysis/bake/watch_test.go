package bake_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func watched(t *testing.T, name string, app enginetest.App, story func(*testing.T, *enginetest.Replicated)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { story(t, enginetest.NewReplicated(t, app, "m1", "m2", "m3", "m4", "m5")) })
	})
}

func crash(c *enginetest.Replicated, member string, times int) {
	for range times {
		c.At(member).Kill(enginetest.ErrKilled)
		c.After(3 * time.Second)
	}
}

const onlyM3 = "m1 1.0.0, m2 1.0.0, m3 1.1.0, m4 1.0.0, m5 1.0.0"

func TestWatchLastsUntilTheRunEnds(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const text = "m2 rolled back to 1.0.0: 1.1.0 crashed 3 times after its trial"
	paused := func(c *enginetest.Replicated) {
		c.Start("m1", upgrade.StartOptions{PauseAfter: 2})
		c.AwaitLine("", "run.paused")
	}
	impatient := enginetest.App{Edit: func(c *upgrade.Config) { c.MemberTimeout = 4 * time.Minute }}
	watched(t, "however long that takes", impatient, func(t *testing.T, c *enginetest.Replicated) {
		paused(c)
		c.After(12 * time.Minute) // longer than any timeout
		crash(c, "m2", 3)
		c.WantEnd(reasons.PutBack, text, onlyM3)
		if c.At("m2").Journal().Bake.Active() {
			t.Error("a released binary would take the watch for a bake time")
		}
	})
	watched(t, "a turn that has not restarted is revoked", enginetest.App{Edit: func(c *upgrade.Config) {
		if c.Cluster.Self() == "m4" {
			c.Drain = func(context.Context) (func(), error) { time.Sleep(20 * time.Second); return nil, nil }
		}
	}}, func(t *testing.T, c *enginetest.Replicated) {
		c.Start("m1", upgrade.StartOptions{Rollout: tracking.Rollout{MaxFailures: 2}})
		c.AwaitLine("m4", "member.prepared")
		crash(c, "m2", 3)
		c.WantEnd(reasons.PutBack, text, onlyM3)
	})
	watched(t, "also in a retry", enginetest.App{}, func(t *testing.T, c *enginetest.Replicated) {
		paused(c)
		crash(c, "m3", 3)
		c.Settles()
		_, err := c.At("m1").Retry(t.Context(), upgrade.RetryOptions{Skip: []string{"failed-before"}})
		c.Must(err)
		c.AwaitLine("m3", "member.rejoining")
		crash(c, "m2", 3)
		c.WantEnd(reasons.PutBack, text, onlyM3)
	})
	watched(t, "and no longer", enginetest.App{}, func(t *testing.T, c *enginetest.Replicated) {
		c.MustUpgrade("1.1.0")
		c.After(time.Second)
		crash(c, "m3", 4)
		if strings.Contains(c.Versions(), "1.0.0") {
			t.Error(c.Versions())
		}
	})
}

func TestReadableCounts(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// answer is what the hook of the new version returns: 0 for nil, 1 for an error, and 2 for no answer.
	with := func(answer *atomic.Int32) enginetest.App {
		return enginetest.App{Edit: func(c *upgrade.Config) {
			c.MinHealthy = time.Minute
			c.Readable = func(ctx context.Context, _ string) error {
				switch answer.Load() {
				case 1:
					return errors.New("the data have format 2")
				case 2:
					<-ctx.Done()
				}
				return ctx.Err()
			}
		}}
	}
	for name, tc := range map[string]struct {
		after   string // this line of m2
		answers []int32
		want    string
	}{
		"in a trial":            {"member.rejoining", []int32{1}, "1.1.0"},
		"after it":              {"member.done", []int32{1}, "1.1.0"},
		"only while it fails":   {"member.rejoining", []int32{1, 0}, "1.0.0"},
		"unless it hangs":       {"member.rejoining", []int32{2}, "1.0.0"},
		"or hangs in the watch": {"member.done", []int32{2}, "1.0.0"},
	} {
		answer := new(atomic.Int32)
		watched(t, name, with(answer), func(t *testing.T, c *enginetest.Replicated) {
			c.Start("m1", upgrade.StartOptions{})
			c.AwaitLine("m2", tc.after)
			for _, a := range tc.answers {
				answer.Store(a)
				c.After(15 * time.Second)
			}
			for range 3 {
				c.At("m2").Dies()
				c.After(3 * time.Second)
			}
			if got := c.Machines["m2"].Installed(); got != tc.want {
				t.Errorf("m2 has %s, want %s", got, tc.want)
			}
		})
	}
	answer := new(atomic.Int32)
	watched(t, "but does not close the rollback for good", with(answer), func(t *testing.T, c *enginetest.Replicated) {
		answer.Store(1)
		c.MustUpgrade("1.1.0")
		answer.Store(0)
		c.RollsBack("m1", upgrade.RollbackOptions{})
	})
}
