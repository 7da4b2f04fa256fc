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
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// watched plays story in a parallel subtest, on five members that still run 1.0.0.
func watched(t *testing.T, name string, app enginetest.App, story func(*testing.T, *enginetest.Replicated)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			story(t, enginetest.NewReplicated(t, app, "m1", "m2", "m3", "m4", "m5"))
		})
	})
}

// crash kills the process of member that many times, three seconds apart.
func crash(c *enginetest.Replicated, member string, times int) {
	for range times {
		c.At(member).Kill(enginetest.ErrKilled)
		c.After(3 * time.Second)
	}
}

func TestWatchLastsUntilTheRunEnds(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const (
		m2RolledBack = "m2 rolled back to 1.0.0: 1.1.0 crashed 3 times after its trial"
		onlyM3       = "m1 1.0.0, m2 1.0.0, m3 1.1.0, m4 1.0.0, m5 1.0.0"
	)
	upgradeM2AndM3 := func(c *enginetest.Replicated) {
		c.Start("m1", upgrade.StartOptions{PauseAfter: 2})
		c.AwaitLine("", "run.paused")
	}

	impatient := enginetest.App{Edit: func(c *upgrade.Config) { c.MemberTimeout = 4 * time.Minute }}
	watched(t, "however long that takes", impatient, func(t *testing.T, c *enginetest.Replicated) {
		upgradeM2AndM3(c)
		c.After(12 * time.Minute) // longer than any timeout

		crash(c, "m2", 3)

		c.WantEnd(reasons.PutBack, m2RolledBack, onlyM3)
		if c.At("m2").Journal().Bake.Active() {
			t.Error("a released binary would take the watch for a bake time")
		}
	})

	slowDrain := func(context.Context) (func(), error) {
		time.Sleep(20 * time.Second)
		return nil, nil
	}
	m4DrainsSlowly := enginetest.App{Edit: func(c *upgrade.Config) {
		if c.Cluster.Self() == "m4" {
			c.Drain = slowDrain
		}
	}}
	watched(t, "a turn that has not restarted is revoked", m4DrainsSlowly, func(t *testing.T, c *enginetest.Replicated) {
		c.Start("m1", upgrade.StartOptions{Rollout: tracking.Rollout{MaxFailures: 2}})
		c.AwaitLine("m4", "member.prepared")

		crash(c, "m2", 3)

		c.WantEnd(reasons.PutBack, m2RolledBack, onlyM3)
	})

	watched(t, "also in a retry", enginetest.App{}, func(t *testing.T, c *enginetest.Replicated) {
		// The first attempt fails because of m3.
		upgradeM2AndM3(c)
		crash(c, "m3", 3)
		c.Settles()
		_, err := c.At("m1").Retry(t.Context(), api.RetryOptions{Skip: []string{"failed-before"}})
		c.Must(err)
		c.AwaitLine("m3", "member.rejoining")

		crash(c, "m2", 3)

		c.WantEnd(reasons.PutBack, m2RolledBack, onlyM3)
	})

	watched(t, "and no longer", enginetest.App{}, func(t *testing.T, c *enginetest.Replicated) {
		c.MustUpgrade("1.1.0")
		c.After(time.Second)

		crash(c, "m3", 4)

		if got := c.Versions(); strings.Contains(got, "1.0.0") {
			t.Errorf("versions: %s, want no rollback to 1.0.0", got)
		}
	})
}

// The ways in which a Readable hook answers.
const (
	hookVouches int32 = iota
	hookObjects
	hookHangs
)

// withChangingReadable returns an application with a long trial, whose Readable hook answers as the test has stored in
// answer.
func withChangingReadable(answer *atomic.Int32) enginetest.App {
	readable := func(ctx context.Context, _ string) error {
		switch answer.Load() {
		case hookObjects:
			return errors.New("the data have format 2")
		case hookHangs:
			<-ctx.Done()
		}
		return ctx.Err()
	}

	return enginetest.App{Edit: func(c *upgrade.Config) {
		c.MinHealthy = time.Minute
		c.Readable = readable
	}}
}

// Crashes do not roll a member back while its Readable hook objects.
func TestReadableCounts(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const inTrial, inWatch = "member.rejoining", "member.done"
	tests := map[string]struct {
		after   string  // this line of m2
		answers []int32 // of the hook, one after another
		want    string  // the version of m2 after three crashes
	}{
		"in a trial":            {after: inTrial, answers: []int32{hookObjects}, want: "1.1.0"},
		"after it":              {after: inWatch, answers: []int32{hookObjects}, want: "1.1.0"},
		"only while it fails":   {after: inTrial, answers: []int32{hookObjects, hookVouches}, want: "1.0.0"},
		"unless it hangs":       {after: inTrial, answers: []int32{hookHangs}, want: "1.0.0"},
		"or hangs in the watch": {after: inWatch, answers: []int32{hookHangs}, want: "1.0.0"},
	}
	for name, tc := range tests {
		answer := new(atomic.Int32)
		watched(t, name, withChangingReadable(answer), func(t *testing.T, c *enginetest.Replicated) {
			c.Start("m1", upgrade.StartOptions{})
			c.AwaitLine("m2", tc.after)
			for _, next := range tc.answers {
				answer.Store(next)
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
	app := withChangingReadable(answer)
	watched(t, "but does not close the rollback for good", app, func(t *testing.T, c *enginetest.Replicated) {
		answer.Store(hookObjects)
		c.MustUpgrade("1.1.0")

		answer.Store(hookVouches)
		c.RollsBack("m1", api.RollbackOptions{})
	})
}
