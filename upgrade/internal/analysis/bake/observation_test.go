package bake_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// observed plays story on a standalone server and on a cluster, half a minute after an upgrade to 1.1.0 without a bake
// time. last is the ID of the last member.
func observed(t *testing.T, name string, app enginetest.App, story func(t *testing.T, c *enginetest.Replicated, last string)) {
	for topology, ids := range map[string][]string{"standalone": three[:1], "cluster": three} {
		enginetest.InBubble(t, name+"/"+topology, func(t *testing.T) {
			c := enginetest.NewReplicated(t, app, ids...)
			c.MustUpgrade("1.1.0")
			c.After(30 * time.Second)
			story(t, c, ids[len(ids)-1])
		})
	}
}

// wantState fails the test unless all members run version, and the status has that number of crashes, and an alarm or
// none.
func wantState(c *enginetest.Replicated, version string, crashes int, alarm bool) {
	c.T.Helper()
	s := c.Status()
	n := 0
	for _, m := range s.Members {
		if m.Observation != nil {
			n += m.Observation.Crashes
		}
	}
	if strings.Count(c.Versions(), version) != len(s.Members) || n != crashes || len(s.Alarms) > 0 != alarm {
		c.T.Fatalf("%s, %d crashes, alarms %+v; want %s, %d, %v\n%s", c.Versions(), n, s.Alarms, version, crashes, alarm,
			c.Machines["m1"].Transcript())
	}
}

func withReadable(answer error) enginetest.App {
	return enginetest.App{Edit: func(c *upgrade.Config) {
		c.Readable = func(context.Context, string) error { return answer }
	}}
}

func TestCrashesAfterTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	observed(t, "the second raises the alarm", enginetest.App{}, func(t *testing.T, c *enginetest.Replicated, last string) {
		crash(c, last, 1)
		wantState(c, "1.1.0", 1, false)
		crash(c, last, 1)
		for crashes := 2; crashes < 5; crashes++ { // each crash prolongs the observation
			c.After(9 * time.Minute)
			wantState(c, "1.1.0", crashes, true)
			crash(c, last, 1)
		}
		c.After(11 * time.Minute)
		wantState(c, "1.1.0", 0, false)
		c.TranscriptHas("canary.cleared", "has recovered")
	})
	observed(t, "a hook that vouches", withReadable(nil), func(t *testing.T, c *enginetest.Replicated, last string) {
		crash(c, last, 3)
		c.After(5 * time.Minute)
		wantState(c, "1.0.0", 0, false)
	})
	objects := withReadable(errors.New("the data has format 2"))
	observed(t, "a hook that objects", objects, func(t *testing.T, c *enginetest.Replicated, last string) {
		crash(c, last, 4)
		wantState(c, "1.1.0", 4, true)
	})
	observed(t, "after the observation", withReadable(nil), func(t *testing.T, c *enginetest.Replicated, last string) {
		c.After(10 * time.Minute)
		crash(c, last, 4)
		wantState(c, "1.1.0", 0, false)
	})
	observed(t, "after a commit", withReadable(nil), func(t *testing.T, c *enginetest.Replicated, last string) {
		c.Must(c.At("m1").Commit(c.Ctx, upgrade.CommitOptions{}))
		c.After(5 * time.Second)
		crash(c, last, 4)
		wantState(c, "1.1.0", 0, false)
	})
	observed(t, "with the next archive staged", enginetest.App{}, func(t *testing.T, c *enginetest.Replicated, last string) {
		enginetest.Stage(t, c.At("m1"), "1.2.0")
		crash(c, last, 2)
		wantState(c, "1.1.0", 2, true)
		c.Unstage()
		wantState(c, "1.1.0", 2, true)
		c.MustUpgrade("1.2.0")
		wantState(c, "1.2.0", 0, false)
	})
}

func TestStatusShowsACrashDuringTheRun(t *testing.T) {
	enginetest.InBubble(t, "of another member", func(t *testing.T) {
		c := enginetest.NewReplicated(t, enginetest.App{}, three...)
		c.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		c.AwaitLine("", "run.paused")
		crash(c, "m2", 1)
		if s := c.Status(); s.Members[1].Observation == nil || s.Members[1].Observation.Crashes != 1 || s.Alarms != nil {
			t.Errorf("%+v, alarms %+v", s.Members[1], s.Alarms)
		}
	})
}

// An exit of unknown cause that remained would excuse the real crashes of the next run.
func TestNextRunForgetsUnknownExits(t *testing.T) {
	enginetest.InBubble(t, "after a cancellation", func(t *testing.T) {
		c := enginetest.NewReplicated(t, enginetest.App{}, three...)
		c.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		c.AwaitLine("", "run.paused")
		crash(c, "m2", 1)
		c.Must(c.At("m2").EditJournal(func(j *journal.Journal) { j.Bake.Unknown = 1 })) // simulated crashes have a cause
		c.Unstage()
		c.After(30 * time.Second)

		c.MustUpgrade("1.1.0")
		if b := c.At("m2").Journal().Bake; b.Crashes != 0 || b.Unknown != 0 {
			t.Errorf("%d crashes and %d unknown exits count in the next run", b.Crashes, b.Unknown)
		}
	})
}

func TestCommitWithAMemberDown(t *testing.T) {
	for name, hook := range map[string]bool{"that could roll back": true, "that could not": false} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			var app enginetest.App
			if hook {
				app = withReadable(nil)
			}
			c := enginetest.NewReplicated(t, app, three...)
			c.MustUpgrade("1.1.0")
			c.After(30 * time.Second)
			c.SetDowntime(time.Minute)
			crash(c, "m3", 1)
			err := c.At("m1").Commit(c.Ctx, upgrade.CommitOptions{})
			if hook {
				enginetest.RefusedFor(t, err, "Baking")
				c.After(2 * time.Minute)
				err = c.At("m1").Commit(c.Ctx, upgrade.CommitOptions{})
			}
			if c.Must(err); c.At("m2").Journal().Bake.Active() {
				t.Error("m2 could still roll back after the commit")
			}
		})
	}
}

func TestSkippedAnalysisObservesNothing(t *testing.T) {
	enginetest.InBubble(t, "standalone", func(t *testing.T) {
		c := enginetest.NewReplicated(t, withReadable(nil), "m1")
		c.Start("m1", upgrade.StartOptions{Skip: []string{"canary-analysis"}})
		c.Ends()
		c.After(30 * time.Second)
		crash(c, "m1", 4)
		wantState(c, "1.1.0", 0, false)
	})
}

func TestRestartInTheObservation(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	restart := func(c *enginetest.Replicated, last string) {
		_, err := c.At("m1").Restart(c.Ctx, upgrade.RestartOptions{Members: []string{last}})
		c.Must(err)
	}
	observed(t, "is no crash", withReadable(nil), func(t *testing.T, c *enginetest.Replicated, last string) {
		for range 3 {
			restart(c, last)
			c.Await("the restart", func(r tracking.Run) bool { return r.Restart.Status == tracking.Finished })
			if c.After(0); !c.At(last).Journal().Bake.Running {
				t.Error("a crash right after the restart would not count")
			}
			c.After(20300 * time.Millisecond)
		}
		wantState(c, "1.1.0", 0, false)
		crash(c, last, 2)
		wantState(c, "1.1.0", 2, true)
	})
	for name, ids := range map[string][]string{"standalone": three[:1], "cluster": three} {
		enginetest.InBubble(t, "with a bad setting/"+name, func(t *testing.T) {
			var bad atomic.Bool
			var failedStarts atomic.Int32
			app := withReadable(nil)
			last := ids[len(ids)-1]
			app.Tick = func(r *enginetest.Replica) {
				if age := time.Since(r.Born); bad.Load() && r.Member == last && age > time.Second && age < 2*time.Second {
					r.Crash = true
					failedStarts.Add(1)
				}
			}
			c := enginetest.NewReplicated(t, app, ids...)
			c.MustUpgrade("1.1.0")
			c.After(30 * time.Second)
			bad.Store(true)
			restart(c, last)
			c.After(time.Minute)
			bad.Store(false)
			c.After(time.Minute)
			if wantState(c, "1.1.0", 0, false); failedStarts.Load() < 4 {
				t.Errorf("only %d starts have failed", failedStarts.Load())
			}
		})
	}
}
