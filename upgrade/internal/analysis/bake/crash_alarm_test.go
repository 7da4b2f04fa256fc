package bake_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

var topologies = map[string][]string{"standalone": standalone, "cluster": three}

// An observedStory tests a cluster in its observation. last is the ID of the last member.
type observedStory func(t *testing.T, c *enginetest.Replicated, last string)

// observed plays story on a standalone server and on a cluster, half a minute after an upgrade to 1.1.0 without a bake
// time.
func observed(t *testing.T, name string, app enginetest.App, story observedStory) {
	for topology, ids := range topologies {
		enginetest.InBubble(t, name+"/"+topology, func(t *testing.T) {
			story(t, newObserved(t, app, ids), ids[len(ids)-1])
		})
	}
}

// newObserved returns a cluster of the members ids, half a minute after an upgrade to 1.1.0 without a bake time.
func newObserved(t *testing.T, app enginetest.App, ids []string) *enginetest.Replicated {
	c := enginetest.NewReplicated(t, app, ids...)
	c.MustUpgrade("1.1.0")
	c.After(30 * time.Second)
	return c
}

// A state is what the status shows about the observation.
type state struct {
	version string // of all members
	crashes int    // the sum over all members
	alarm   bool
}

func wantState(c *enginetest.Replicated, want state) {
	c.T.Helper()
	status := c.Status()
	if strings.Count(c.Versions(), want.version) != len(status.Members) {
		c.T.Fatalf("versions: %s, want %s on all\n%s", c.Versions(), want.version, c.Machines["m1"].Transcript())
	}

	got := state{version: want.version, alarm: len(status.Alarms) > 0}
	for _, member := range status.Members {
		if member.Observation != nil {
			got.crashes += member.Observation.Crashes
		}
	}
	if got != want {
		c.T.Fatalf("got %+v, want %+v; alarms: %+v\n%s", got, want, status.Alarms, c.Machines["m1"].Transcript())
	}
}

// withReadable returns an application whose Readable hook returns answer.
func withReadable(answer error) enginetest.App {
	return enginetest.App{Edit: func(c *upgrade.Config) {
		c.Readable = func(context.Context, string) error { return answer }
	}}
}

func TestCrashesAfterTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	noHook := enginetest.App{}
	vouches := withReadable(nil)
	objects := withReadable(errors.New("the data has format 2"))

	observed(t, "the second raises the alarm", noHook, func(t *testing.T, c *enginetest.Replicated, last string) {
		crash(c, last, 1)
		wantState(c, state{version: "1.1.0", crashes: 1})

		// The second crash raises the alarm, and each crash prolongs the observation.
		crash(c, last, 1)
		for crashes := 2; crashes < 5; crashes++ {
			c.After(9 * time.Minute)
			wantState(c, state{version: "1.1.0", crashes: crashes, alarm: true})
			crash(c, last, 1)
		}

		// Without further crashes, both end.
		c.After(11 * time.Minute)
		wantState(c, state{version: "1.1.0"})
		c.TranscriptHas("canary.cleared", "has recovered")
	})

	observed(t, "a hook that vouches", vouches, func(t *testing.T, c *enginetest.Replicated, last string) {
		crash(c, last, 3)
		c.After(5 * time.Minute)
		wantState(c, state{version: "1.0.0"})
	})

	observed(t, "a hook that objects", objects, func(t *testing.T, c *enginetest.Replicated, last string) {
		crash(c, last, 4)
		wantState(c, state{version: "1.1.0", crashes: 4, alarm: true})
	})

	observed(t, "after the observation", vouches, func(t *testing.T, c *enginetest.Replicated, last string) {
		c.After(10 * time.Minute)

		crash(c, last, 4)
		wantState(c, state{version: "1.1.0"})
	})

	observed(t, "after a commit", vouches, func(t *testing.T, c *enginetest.Replicated, last string) {
		c.Must(c.At("m1").Commit(c.Ctx, api.CommitOptions{}))
		c.After(5 * time.Second)

		crash(c, last, 4)
		wantState(c, state{version: "1.1.0"})
	})

	observed(t, "with the next archive staged", noHook, func(t *testing.T, c *enginetest.Replicated, last string) {
		enginetest.Stage(t, c.At("m1"), "1.2.0")
		crash(c, last, 2)
		wantState(c, state{version: "1.1.0", crashes: 2, alarm: true})

		// Removing the archive keeps the alarm.
		c.Unstage()
		wantState(c, state{version: "1.1.0", crashes: 2, alarm: true})

		// Installing it ends the alarm.
		c.MustUpgrade("1.2.0")
		wantState(c, state{version: "1.2.0"})
	})
}

// newPausedAfterCanary returns three members whose upgrade is paused after m2.
func newPausedAfterCanary(t *testing.T) *enginetest.Replicated {
	c := enginetest.NewReplicated(t, enginetest.App{}, three...)
	c.Start("m1", upgrade.StartOptions{PauseAfter: 1})
	c.AwaitLine("", "run.paused")
	return c
}

func TestStatusShowsACrashDuringTheRun(t *testing.T) {
	enginetest.InBubble(t, "of another member", func(t *testing.T) {
		c := newPausedAfterCanary(t)

		crash(c, "m2", 1)

		status := c.Status()
		if got := status.Members[1].Observation; got == nil || got.Crashes != 1 {
			t.Errorf("the observation of m2 is %+v, want 1 crash", got)
		}
		if status.Alarms != nil {
			t.Errorf("alarms: %+v, want none", status.Alarms)
		}
	})
}

// An exit of unknown cause that remained would excuse the real crashes of the next run.
func TestNextRunForgetsUnknownExits(t *testing.T) {
	enginetest.InBubble(t, "after a cancellation", func(t *testing.T) {
		c := newPausedAfterCanary(t)
		crash(c, "m2", 1)
		// Simulated crashes have a cause, so the journal needs an edit.
		c.Must(c.At("m2").EditJournal(func(j *journal.Journal) { j.Bake.Unknown = 1 }))
		c.Unstage()
		c.After(30 * time.Second)

		c.MustUpgrade("1.1.0")

		if got := c.At("m2").Journal().Bake; got.Crashes != 0 || got.Unknown != 0 {
			t.Errorf("%d crashes and %d unknown exits count in the next run, want none", got.Crashes, got.Unknown)
		}
	})
}

func TestCommitWithAMemberDown(t *testing.T) {
	tiertest.Slow(t)
	withM3Down := func(t *testing.T, app enginetest.App) *enginetest.Replicated {
		c := newObserved(t, app, three)
		c.SetDowntime(time.Minute)
		crash(c, "m3", 1)
		return c
	}
	mustCommit := func(c *enginetest.Replicated) {
		c.T.Helper()
		c.Must(c.At("m1").Commit(c.Ctx, api.CommitOptions{}))
		if c.At("m2").Journal().Bake.Active() {
			c.T.Error("m2 could still roll back after the commit")
		}
	}

	enginetest.InBubble(t, "that could roll back", func(t *testing.T) {
		c := withM3Down(t, withReadable(nil))
		enginetest.RefusedFor(t, c.At("m1").Commit(c.Ctx, api.CommitOptions{}), "Baking")

		c.After(2 * time.Minute) // m3 is back
		mustCommit(c)
	})

	enginetest.InBubble(t, "that could not", func(t *testing.T) {
		c := withM3Down(t, enginetest.App{}) // no hook vouches for the data
		mustCommit(c)
	})
}

func TestSkippedAnalysisObservesNothing(t *testing.T) {
	enginetest.InBubble(t, "standalone", func(t *testing.T) {
		c := enginetest.NewReplicated(t, withReadable(nil), "m1")
		c.Start("m1", upgrade.StartOptions{Skip: []string{"canary-analysis"}})
		c.Ends()
		c.After(30 * time.Second)

		crash(c, "m1", 4)

		wantState(c, state{version: "1.1.0"})
	})
}

func TestRestartInTheObservation(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	restart := func(c *enginetest.Replicated, member string) {
		_, err := c.At("m1").Restart(c.Ctx, api.RestartOptions{Members: []string{member}})
		c.Must(err)
	}

	observed(t, "is no crash", withReadable(nil), func(t *testing.T, c *enginetest.Replicated, last string) {
		for range 3 {
			restart(c, last)
			c.Await("the restart", func(r runstate.Run) bool { return r.Restart.Status == tracking.Finished })
			c.After(0)
			if !c.At(last).Journal().Bake.Running {
				t.Error("a crash right after the restart would not count")
			}
			c.After(20300 * time.Millisecond)
		}
		wantState(c, state{version: "1.1.0"})

		// Real crashes still count.
		crash(c, last, 2)
		wantState(c, state{version: "1.1.0", crashes: 2, alarm: true})
	})

	for topology, ids := range topologies {
		enginetest.InBubble(t, "with a bad setting/"+topology, func(t *testing.T) {
			// While the setting is bad, each process of the last member crashes in its second second.
			last := ids[len(ids)-1]
			var badSetting atomic.Bool
			var failedStarts atomic.Int32
			app := withReadable(nil)
			app.Tick = func(r *enginetest.Replica) {
				age := time.Since(r.Born)
				starting := age > time.Second && age < 2*time.Second
				if badSetting.Load() && r.Member == last && starting {
					r.Crash = true
					failedStarts.Add(1)
				}
			}
			c := newObserved(t, app, ids)

			badSetting.Store(true)
			restart(c, last)
			c.After(time.Minute)
			badSetting.Store(false)
			c.After(time.Minute)

			// None of those crashes counts against the release.
			wantState(c, state{version: "1.1.0"})
			if got := failedStarts.Load(); got < 4 {
				t.Errorf("%d starts have failed, want at least 4", got)
			}
		})
	}
}
