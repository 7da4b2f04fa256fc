package scenariotest

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// objections are the ways to call an automatic upgrade to 1.1.0 off.
func objections() map[string]func(*scene) {
	return map[string]func(*scene){
		"auto off":      func(s *scene) { s.policy(api.FeedPolicy{Mode: api.AutoOff}) },
		"auto download": func(s *scene) { s.policy(api.FeedPolicy{Mode: api.AutoDownload}) },
		"withdrawal":    func(s *scene) { s.site.Edit("1.1.0", func(r *feed.Release) { r.Withdrawn = "damages data" }) },
	}
}

// playBusy runs story once an automatic upgrade to 1.1.0 waits for the member busy, until story calls free.
func playBusy(t *testing.T, ids []string, busy string, edit func(*upgrade.Config), story func(s *scene, free func())) {
	var done atomic.Bool
	play(t, ids, func(c *upgrade.Config) {
		hourly(c)
		if string(c.Cluster.Self()) == busy {
			c.Busy = func(context.Context) string { return map[bool]string{false: "a backup runs"}[done.Load()] }
		}
		if edit != nil {
			edit(c)
		}
	}, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		s.policy(atOnce)
		if s.after(3 * time.Minute); s.run().WaitsFor() == nil || s.run().WaitsFor().Reason != reasons.MemberBusy {
			t.Fatalf("the run does not wait: %+v", s.run())
		}
		story(s, func() { done.Store(true); s.after(3 * time.Minute) })
	})
}

func (s *scene) run() runstate.Run {
	r, err := s.At("m1").Record(s.Ctx)
	s.Must(err)
	return r
}

// The hourly poll is not due in these tests, so only the poll before the turn can find a withdrawal.
func TestObjectionEndsARunThatHasChangedNothing(t *testing.T) {
	tiertest.Slow(t)
	for name, object := range objections() {
		t.Run(name, func(t *testing.T) {
			playBusy(t, []string{"m1"}, "m1", nil, func(s *scene, free func()) {
				object(s)
				asked := len(s.site.Asked(""))
				if free(); s.Versions() != "m1 1.0.0" || s.run().Status == tracking.Working {
					s.T.Fatalf("%s\n%v", s.Versions(), s.run().Log)
				}
				if name == "auto off" && len(s.site.Asked("")) > asked {
					s.T.Error("the feed was read under auto off")
				}
				s.site.Edit("1.1.0", func(r *feed.Release) { r.Withdrawn = "" })
				s.policy(atOnce)
				s.refresh()
				s.after(poll)
				s.waits("1.1.0", reasons.UpToDate) // the release was not blamed
			})
		})
	}
}

func TestObjectionPausesAnyOtherRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	m := tiertest.NewMatrix(t, "withdrawal")
	for name, object := range objections() {
		m.Run(name, func(t *testing.T) {
			playBusy(t, three, "m3", nil, func(s *scene, free func()) {
				object(s)
				if free(); s.Versions() != "m1 1.0.0, m2 1.1.0, m3 1.0.0" || s.run().Wish != tracking.Pause {
					s.T.Fatalf("%s\n%v", s.Versions(), s.run().Log)
				}
				s.policy(atOnce)
				if s.after(time.Minute); s.run().Wish != tracking.Pause {
					s.T.Fatal("auto install has resumed the run")
				}
				object(s) // so that resume still has a cause to overrule
				s.Must(s.At("m2").Resume(s.Ctx, api.PauseOptions{By: "jane"}))
				if r := s.Ends(); r.Status != tracking.Finished {
					s.T.Fatal(r.FinalState)
				}
			})
		})
	}
}

func TestObjectionStopsNoRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	playBusy(t, three, "m3", nil, func(s *scene, _ func()) {
		_, err := s.At("m1").Rollback(s.Ctx, api.RollbackOptions{By: "jane", Now: true})
		s.Must(err)
		objections()["withdrawal"](s)
		objections()["auto off"](s)
		if s.after(10 * time.Minute); s.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" || s.run().Status != tracking.Finished {
			s.T.Fatalf("%s\n%v", s.Versions(), s.run().Log)
		}
	})
}

func TestObjectionYieldsToNoWayBack(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, first := range map[string]bool{"NoWayBack first": true, "the objection first": false} {
		t.Run(name, func(t *testing.T) {
			var canary atomic.Pointer[upgrade.Started]
			playBusy(t, three, "m3", func(c *upgrade.Config) {
				if c.Cluster.Self() == "m2" {
					canary.Store(c.Started)
				}
			}, func(s *scene, free func()) {
				steps := []func(){
					func() { s.Must(canary.Load().NoWayBack(s.Ctx)) },
					func() { objections()["auto off"](s) },
				}
				if !first {
					slices.Reverse(steps)
				}
				for _, step := range steps {
					step()
					s.after(time.Minute)
				}
				if free(); s.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
					s.T.Fatalf("%s\n%v", s.Versions(), s.run().Log)
				}
			})
		})
	}
}

func TestUnreachableFeedStopsNoRun(t *testing.T) {
	playBusy(t, three, "m3", nil, func(s *scene, free func()) {
		s.site.Answer(func(_ string, _ *http.Request, a *http.Response) { a.StatusCode = http.StatusInternalServerError })
		if free(); s.run().Status != tracking.Finished {
			s.T.Fatal(s.run().Log)
		}
	})
}

func TestLostPolicyHaltsAFleet(t *testing.T) {
	for name, restart := range map[string]bool{"failover": false, "restore with the members stopped": true} {
		t.Run(name, func(t *testing.T) {
			playFleet(t, func(t *testing.T, s *fleetScene) {
				s.must(s.At("a").Feed().SetPolicy(s.Ctx, atOnce))
				restore := s.Backend.Backup()
				s.must(s.At("a").Feed().SetPolicy(s.Ctx, api.FeedPolicy{Mode: api.AutoOff}))
				if s.Rest(10 * time.Second); restart {
					s.Terminate("a")
					s.Terminate("b")
				}
				if restore(); restart {
					s.Start("a")
					s.Start("b")
				}
				if s.Rest(poll); s.Run().Fleet.Halted == "" || s.Run().ID != "" {
					t.Errorf("want a halt, and no run: %+v", s.Run())
				}
			})
		})
	}
}

func TestLostRollbackBarsItsRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct{ by, after string }{
		"requested": {"jane", "1.0.0"},
		"automatic": {"the bake time (b crashed)", "1.1.0"}, // the policy retries it a day later
	} {
		t.Run(name, func(t *testing.T) {
			playFleet(t, func(t *testing.T, s *fleetScene) {
				policy := atOnce
				policy.RetryRolledBack = true
				s.must(s.At("a").Feed().SetPolicy(s.Ctx, policy))
				restore := s.Backend.Backup()
				s.Rest(3 * time.Minute)
				s.Have("a 1.1.0, b 1.1.0")
				s.must(s.At("a").Rollback(s.Ctx, api.RollbackOptions{By: c.by}))
				s.Ends(tracking.Finished)
				restore()
				s.Rest(time.Minute)
				s.must(nil, s.At("a").Resume(s.Ctx, api.PauseOptions{}))
				s.Rest(poll)
				s.Have("a 1.0.0, b 1.0.0")
				if name == "automatic" && tiertest.Runs(t, tiertest.Proof) { // the only day with members running
					s.Rest(day)
				} else {
					s.Terminate("a")
					s.Terminate("b")
					s.Rest(day)
					s.Start("a")
					s.Start("b")
					s.Rest(poll)
				}
				s.Have(strings.ReplaceAll("a @, b @", "@", c.after))
			})
		})
	}
}

// The record is that of an image. Each copy is another machine, and a restart is not.
func TestCopiesHaveTheirOwnPlaceInARollout(t *testing.T) {
	var image map[string][]byte
	places := map[time.Time]bool{}
	for range 3 {
		play(t, []string{"m1"}, nil, func(t *testing.T, s *scene) {
			if image == nil {
				s.policy(atOnce)
				policy, _, err := s.Record.Load(s.Ctx, "feed")
				s.Must(err)
				image = map[string][]byte{"feed": policy}
			}
			s.Restore(image)
			s.site.Publish("1.1.0")
			s.site.Edit("1.1.0", func(r *feed.Release) { r.RolloutHours = feed.MaxRollout.Hours() })
			s.after(5 * time.Minute)
			place := s.waits("1.0.0", reasons.NotInPhase).Until
			s.Restart()
			if s.after(5 * time.Minute); !s.waits("1.0.0", reasons.NotInPhase).Until.Equal(place) {
				t.Error("a restart has changed the place")
			}
			places[place] = true
		})
	}
	if len(places) != 3 {
		t.Errorf("three copies have the places %v", places)
	}
}
