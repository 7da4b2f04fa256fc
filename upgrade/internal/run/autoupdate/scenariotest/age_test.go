package scenariotest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

var aged = api.FeedPolicy{Mode: api.AutoInstall, MinAge: 20 * time.Minute, BakeTime: -1}

// stepClock steps the wall clock of all members until the end of the test.
func stepClock(t *testing.T, d time.Duration) {
	enginetest.Skew.Add(int64(d))
	t.Cleanup(func() { enginetest.Skew.Store(0) })
}

func (s *scene) stepWhileDown(d time.Duration) {
	s.SetDowntime(time.Minute)
	s.At("m1").Kill(enginetest.ErrKilled)
	s.after(time.Second)
	enginetest.Skew.Add(int64(d))
	s.after(2 * time.Minute)
}

func (s *scene) refresh() {
	s.T.Helper()
	_, err := s.At("m1").Feed().Available(s.Ctx, true)
	s.Must(err)
	s.after(time.Minute)
}

// waitsAbout is like waits, and also checks that the wait ends in about d.
func (s *scene) waitsAbout(version, reason string, d time.Duration) {
	s.T.Helper()
	if left := s.waits(version, reason).Until.Sub(enginetest.NewClock().Now()); left > d || left < d-5*time.Minute {
		s.T.Fatalf("%s ends in %v, want %v", reason, left, d)
	}
}

func (s *scene) pause(paused bool) {
	s.site.Edit("1.1.0", func(r *feed.Release) { r.Paused = paused })
	s.refresh()
}

func TestAgeRunsOnlyWhileOffered(t *testing.T) {
	beta := aged
	beta.Channel = "beta"
	for name, c := range map[string]struct{ hide, offer func(*scene) }{
		"paused": {func(s *scene) { s.pause(true) }, func(s *scene) { s.pause(false) }},
		"paused later": {
			func(s *scene) { s.refresh(); s.pause(true) },
			func(s *scene) { s.pause(false) },
		},
		"another channel": {
			func(s *scene) { s.site.Edit("1.1.0", func(r *feed.Release) { r.Channels = []string{"beta"} }) },
			func(s *scene) { s.policy(beta) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, one, nil, func(t *testing.T, s *scene) {
				s.policy(aged)
				s.site.Publish("1.1.0")
				c.hide(s)
				s.refresh()
				s.after(30 * time.Minute)
				c.offer(s)
				s.after(time.Minute)
				s.waitsAbout("1.0.0", "TooYoung", aged.MinAge)
				s.after(25 * time.Minute)
				s.waits("1.1.0", "UpToDate")
			})
		})
	}
}

func TestFleetCountsNoPauseAndNoStep(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	playFleet(t, func(t *testing.T, s *fleetScene) {
		s.must(s.At("a").Feed().SetPolicy(s.Ctx, aged))
		for _, paused := range []bool{false, true, false} {
			s.site.Edit("1.1.0", func(r *feed.Release) { r.Paused = paused })
			s.must(s.At("a").Feed().Available(s.Ctx, true))
			s.Rest(12 * time.Minute)
		}
		stepClock(t, 10*day)
		s.Rest(2 * time.Minute)
		s.Add("c", "1.0.0") // has not seen the step
		s.Terminate("b")
		s.Terminate("a")
		s.Rest(3 * time.Minute)
		if r := s.Run(); r.ID != "" {
			t.Fatalf("%s is installed before the minimum age", r.Archive.Version)
		}
		s.Rest(8 * time.Minute)
		if got := s.Machine("c").Installed(); got != "1.1.0" {
			t.Errorf("after the minimum age the fleet runs %s", got)
		}
	})
}

func TestClockStepAddsNoAge(t *testing.T) {
	for name, before := range map[string]time.Duration{"wrong from now on": 0, "wrong until now": -10 * day} {
		t.Run(name, func(t *testing.T) {
			play(t, one, nil, func(t *testing.T, s *scene) {
				s.policy(aged)
				s.site.Publish("1.1.0")
				stepClock(t, before)
				s.refresh()
				stepClock(t, 10*day)
				s.after(2 * time.Minute)
				s.waitsAbout("1.0.0", "TooYoung", aged.MinAge)
				s.Restart()
				s.after(20 * time.Second)
				s.waitsAbout("1.0.0", "TooYoung", aged.MinAge)
			})
		})
	}
}

func TestNothingIsSeenBeforeItsFeedWasIssued(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		s.policy(aged)
		s.site.Publish("1.1.0")
		s.site.Edit("1.1.0", func(r *feed.Release) { r.Published = r.Published.Add(-20 * day) })
		stepClock(t, -10*day)
		s.refresh()
		s.stepWhileDown(10 * day)
		s.waitsAbout("1.0.0", "TooYoung", aged.MinAge)
	})
}

func TestFirstSeenInTheFutureIsReplaced(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		s.policy(aged)
		s.site.Publish("1.1.0")
		stepClock(t, 100*day)
		s.refresh()
		s.stepWhileDown(-100 * day)
		s.waitsAbout("1.0.0", "TooYoung", aged.MinAge)
		var stored struct{ Seen map[string]time.Time }
		data, err := os.ReadFile(filepath.Join(s.site.Dir, "machines", "m1", "feed.json"))
		s.Must(err)
		s.Must(json.Unmarshal(data, &stored))
		for _, at := range stored.Seen {
			if at.After(time.Now()) {
				t.Errorf("each restart would reset the age until %v", at)
			}
		}
	})
}

func TestClockStepShortensNoOtherWait(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	last := 1.0
	for name, c := range map[string]struct {
		world           *world
		begin           func(*scene)
		version, reason string
	}{
		"phased rollout": {new(world), func(s *scene) {
			s.policy(api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, Wariness: &last})
			s.site.Publish("1.1.0")
			s.site.Edit("1.1.0", func(r *feed.Release) { r.RolloutHours = 24 })
		}, "1.0.0", "NotInPhase"},
		"daily limit": {new(world), func(s *scene) { s.begins(atOnce); s.site.Publish("1.2.0") }, "1.1.0", "DailyLimit"},
		"retry":       {&world{ready: badRelease}, func(s *scene) { s.begins(retrying) }, "1.0.0", "DailyLimit"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, one, c.world.edit, func(t *testing.T, s *scene) {
				c.begin(s)
				s.refresh()
				left := s.waits(c.version, c.reason).Until.Sub(enginetest.NewClock().Now())
				for _, step := range []time.Duration{10 * day, -110 * day} {
					stepClock(t, step)
					s.after(2 * time.Minute)
					s.waitsAbout(c.version, c.reason, left)
				}
				s.Restart()                                          // all timestamps are in the future now
				if s.after(5 * time.Minute); name == "daily limit" { // a restart must not begin its day again
					s.waits("1.2.0", "UpToDate")
				} else {
					s.waitsAbout(c.version, c.reason, day-4*time.Minute)
				}
			})
		})
	}
}

func TestRunThatInstalledNothingLeavesTheDay(t *testing.T) {
	play(t, one, (&world{ready: badRelease}).edit, func(t *testing.T, s *scene) {
		s.begins(atOnce)
		s.waits("1.0.0", "TriedBefore")
		s.site.Publish("1.1.1")
		s.refresh()
		s.after(5 * time.Minute)
		s.waits("1.1.1", "UpToDate")
	})
}

func TestRolledBackRunLeavesTheDay(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		s.begins(atOnce)
		s.RollsBack("m1", api.RollbackOptions{By: "jane"})
		s.site.Publish("1.1.1")
		s.refresh()
		s.after(5 * time.Minute)
		s.waits("1.1.1", "UpToDate")
	})
}
