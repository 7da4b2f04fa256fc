package scenariotest

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// An application has clients, and a hook that vouches for its data. Its fields are set before it starts.
type application struct {
	noHook bool
	edit   func(*upgrade.Config) // may be nil

	unreadable atomic.Bool // the hook objects

	mu       sync.Mutex
	degraded []string // the versions that fail every other request
	unready  []string // the versions that do not become ready
	serving  map[string]servingProcess
}

type servingProcess struct {
	version string
	meter   *traffic.Meter
}

func (a *application) degrade(version string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.degraded = append(a.degraded, version)
}

func (a *application) neverReady(version string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unready = append(a.unready, version)
}

// attach configures a process of member that boots.
func (a *application) attach(member string, c *upgrade.Config) {
	version := c.Started.Identity.Version
	c.Restart.Traffic = traffic.New()
	c.ConfirmTimeout = 2 * time.Minute
	c.MemberTimeout = 0
	c.Ready = func(context.Context) error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if slices.Contains(a.unready, version) {
			return errors.New("unknown setting")
		}
		return nil
	}
	if !a.noHook {
		c.Readable = a.readable
	}
	if a.edit != nil {
		a.edit(c)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.serving == nil {
		a.serving = map[string]servingProcess{}
	}
	a.serving[member] = servingProcess{version: version, meter: c.Restart.Traffic}
}

func (a *application) readable(context.Context, string) error {
	if a.unreadable.Load() {
		return errors.New("schema 2")
	}
	return nil
}

// sendRequests sends ten requests a second to every member, until ctx is done.
func (a *application) sendRequests(ctx context.Context) {
	for wait.For(ctx, time.Second) == nil {
		a.mu.Lock()
		for _, process := range a.serving {
			for i := range 10 {
				var err error
				if i%2 == 0 && slices.Contains(a.degraded, process.version) {
					err = errors.New("broken")
				}
				process.meter.Request("/notes")(err)
			}
		}
		a.mu.Unlock()
	}
}

// playApplication runs story as a parallel subtest, once the members ids have served the clients of app for a minute.
func playApplication(t *testing.T, name string, ids []string, app *application, story func(*scene)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		attach := func(c *upgrade.Config) { app.attach(string(c.Cluster.Self()), c) }
		play(t, ids, attach, func(t *testing.T, s *scene) {
			go app.sendRequests(t.Context())
			s.after(time.Minute)
			story(s)
		})
	})
}

// installsDegraded has 1.1.0 installed with the policy, and waits until it has raised the alarm.
func (s *scene) installsDegraded(app *application, policy api.FeedPolicy) {
	s.T.Helper()
	app.degrade("1.1.0")
	s.site.Publish("1.1.0")
	s.refresh()
	s.policy(policy)
	s.after(6 * time.Minute)
	if !decide.Alarmed(new(s.run()), "1.1.0") {
		s.T.Fatalf("no alarm: %s\n%v", s.Versions(), s.run().Log)
	}
}

func withdraw(site *enginetest.Site, version string) {
	site.Edit(version, func(r *feed.Release) { r.Withdrawn = "locks clients out" })
}

// withdraws has the publisher withdraw version, and gives the members time to find out and react.
func (s *scene) withdraws(version string) {
	withdraw(s.site, version)
	s.after(poll)
}

// allRun fails unless every member runs version.
func (s *scene) allRun(version string) {
	s.T.Helper()
	if strings.Count(s.Versions(), version) != len(s.Machines) {
		s.T.Fatalf("%s, want %s; %+v\n%v", s.Versions(), version, s.status("m1").Rollback, s.run().Log)
	}
}

// rollbacks returns the rollback runs in the history.
func (s *scene) rollbacks() []tracking.Ending {
	s.T.Helper()
	history, err := s.At("m1").History(s.Ctx)
	s.Must(err)
	return slices.DeleteFunc(history, func(e tracking.Ending) bool { return e.Kind != tracking.KindRollback })
}

// statusSays fails unless a finding in the status of every member has text.
func (s *scene) statusSays(text string) {
	s.T.Helper()
	for id := range s.Machines {
		status, err := s.At(id).Status(s.Ctx)
		s.Must(err)
		findings := situation.Of(&status, status.ObservedAt).Findings
		if !slices.ContainsFunc(findings, func(f situation.Finding) bool { return strings.Contains(f.Detail, text) }) {
			s.T.Errorf("no finding of %s has %q: %+v", id, text, findings)
		}
	}
}

func TestDeadReleaseIsRolledBack(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	app := &application{noHook: true}
	playApplication(t, "in the bake time, without a hook", one, app, func(s *scene) {
		s.installsDegraded(app, baked)
		s.allRun("1.1.0")
		s.withdraws("1.1.0")
		s.allRun("1.0.0")

		by := s.rollbacks()[0].By
		if !strings.HasPrefix(by, "canary analysis") || !strings.Contains(by, "withdrawn") {
			s.T.Errorf("rolled back by %q, want the prefix that 0.7.0 takes for automatic, and the cause", by)
		}
		s.nextDay(poll)
		s.waits("1.0.0", reasons.Withdrawn)
	})

	late := new(application)
	playApplication(t, "a day and a restart after the observation", one, late, func(s *scene) {
		s.installsDegraded(late, atOnce)
		s.after(15 * time.Minute)
		s.nextDay(-30 * time.Minute)
		s.allRun("1.1.0")
		s.withdraws("1.1.0")
		s.allRun("1.0.0")
	})

	first := new(application)
	playApplication(t, "in a cluster, if the withdrawal comes first", three, first, func(s *scene) {
		s.site.Publish("1.1.0")
		s.policy(baked)
		s.after(2 * poll)
		s.withdraws("1.1.0")
		s.allRun("1.1.0")
		s.statusSays("only under an open alarm")

		first.degrade("1.1.0")
		s.after(poll)
		s.allRun("1.0.0")
	})

	held := new(application)
	playApplication(t, "while the alarm holds the run", three, held, func(s *scene) {
		s.installsDegraded(held, baked)
		if s.run().PausedBy != decide.ByAnalysis {
			s.T.Fatalf("the run is not held: %v", s.run().Log)
		}
		s.withdraws("1.1.0")
		s.allRun("1.0.0")
		if run := s.run(); run.Status != tracking.Finished {
			s.T.Errorf("the run is %s: %v", run.Status, run.Log)
		}
	})

	objecting := new(application)
	playApplication(t, "once the hook no longer objects", one, objecting, func(s *scene) {
		s.installsDegraded(objecting, baked)
		objecting.unreadable.Store(true)
		s.withdraws("1.1.0")
		s.allRun("1.1.0")
		s.statusSays("1.0.0 cannot read")

		objecting.unreadable.Store(false)
		s.after(poll)
		s.allRun("1.0.0")
	})
}

func TestDeadReleaseLeavesAFleet(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		degradesAfter time.Duration
		before        string
	}{
		"while the alarm holds the run": {degradesAfter: 0, before: "a 1.0.0, b 1.1.0"},
		"after the run":                 {degradesAfter: 8 * time.Minute, before: "a 1.1.0, b 1.1.0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				app := new(application)
				site := enginetest.NewSite(t)
				site.Publish("1.1.0")
				f := enginetest.NewServers(t, func(id string, c *upgrade.Config) {
					c.Cluster = cluster.Single(cluster.MemberID(id), "")
					site.Follow(c)
					c.Cluster = nil
					c.FeedOptions.Interval = interval
					app.attach(id, c)
				}, "a", "b")
				go app.sendRequests(t.Context())
				f.Rest(2 * time.Minute)

				if _, err := f.At("a").Feed().SetPolicy(f.Ctx, atOnce); err != nil {
					t.Fatal(err)
				}
				f.Rest(c.degradesAfter)
				app.degrade("1.1.0")
				f.Rest(poll)
				f.Have(c.before)

				withdraw(site, "1.1.0")
				f.Rest(poll)
				f.Have("a 1.0.0, b 1.0.0")
			})
		})
	}
}

func TestWithdrawnReleaseStays(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		app    *application
		before func(*scene) // runs between the alarm and the withdrawal
		says   string       // in the status; "" if that must say nothing of a rollback
	}{
		"an operator has accepted the alarm": {
			app:    new(application),
			before: func(s *scene) { s.Must(s.At("m1").Resume(s.Ctx, api.PauseOptions{By: "jane"})) },
			says:   "only under an open alarm",
		},
		"it is committed": {
			app:    new(application),
			before: func(s *scene) { s.Must(s.At("m1").Commit(s.Ctx, api.CommitOptions{By: "jane"})) },
		},
		"the policy is download": {
			app:    new(application),
			before: func(s *scene) { s.policy(api.FeedPolicy{Mode: api.AutoDownload}) },
		},
		"the target is withdrawn too": {
			app:    new(application),
			before: func(s *scene) { withdraw(s.site, "1.0.0") },
			says:   "1.0.0 was withdrawn too",
		},
		"no hook vouches for the data": {
			app:    &application{noHook: true},
			before: func(*scene) {},
			says:   "no hook confirms that 1.0.0 can read the data",
		},
		"automatic rollback is off": {
			app:    &application{edit: func(c *upgrade.Config) { c.StartLimit = -1 }},
			before: func(*scene) {},
			says:   "start limit",
		},
		"an operator has staged a release": {
			app: new(application),
			before: func(s *scene) {
				s.site.Publish("1.2.0")
				s.Must(s.fetch("m1", "1.2.0"))
			},
			says: "an operator has staged",
		},
	} {
		playApplication(t, name, one, c.app, func(s *scene) {
			s.site.Publish("1.0.0")
			s.installsDegraded(c.app, atOnce)
			c.before(s)
			s.withdraws("1.1.0")

			s.allRun("1.1.0")
			if c.says != "" {
				s.statusSays(c.says)
			} else if says := s.status("m1").Rollback; says != nil {
				s.T.Errorf("the status says %+v", says)
			}
		})
	}

	app := new(application)
	playApplication(t, "an operator has rolled back to it", one, app, func(s *scene) {
		s.installsDegraded(app, atOnce)
		s.site.Publish("1.2.0")
		s.latest("m1", "1.2.0")
		s.RollsBack("m1", api.RollbackOptions{By: "jane"})
		s.withdraws("1.1.0")

		s.allRun("1.1.0")
		s.statusSays("an operator has rolled back to it")
	})

	wanted := new(application)
	playApplication(t, "an operator has installed it despite its withdrawal", one, wanted, func(s *scene) {
		wanted.degrade("1.1.0")
		s.site.Publish("1.1.0")
		s.Must(s.fetch("m1", "1.1.0"))
		_, err := s.At("m1").Start(s.Ctx, upgrade.StartOptions{By: "jane", Skip: []string{api.CheckWithdrawn}})
		s.Must(err)
		s.Ends()
		s.policy(atOnce)
		s.withdraws("1.1.0")

		s.allRun("1.1.0")
		s.statusSays("despite its withdrawal")
	})

	attended := new(application)
	playApplication(t, "the alarm holds an operator's run", three, attended, func(s *scene) {
		attended.degrade("1.1.0")
		s.policy(atOnce)
		s.site.Publish("1.1.0")
		s.Must(s.fetch("m1", "1.1.0"))
		_, err := s.At("m1").Start(s.Ctx, upgrade.StartOptions{By: "jane"})
		s.Must(err)
		s.withdraws("1.1.0")

		if got := s.Versions(); got != "m1 1.0.0, m2 1.1.0, m3 1.0.0" {
			s.T.Errorf("the members run %s", got)
		}
		if says := s.status("m1").Rollback; says == nil || !strings.Contains(says.Message, "has to end first") {
			s.T.Errorf("the leader's status says %+v", says)
		}
	})
}

func TestDeadReleaseIsRolledBackOnlyOnce(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	app := new(application)
	playApplication(t, "the target cannot start", one, app, func(s *scene) {
		s.installsDegraded(app, baked)
		app.neverReady("1.0.0")
		s.withdraws("1.1.0")
		s.Unstage()
		s.after(2 * poll)

		s.allRun("1.1.0")
		if all := s.rollbacks(); len(all) != 1 || all[0].Result != tracking.EndFailed {
			s.T.Errorf("rollbacks: %+v, want one that has failed", all)
		}
		s.statusSays("is not repeated")
	})
}

func TestFixForADeadRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	dailyMinAge := api.FeedPolicy{Mode: api.AutoInstall, MinAge: day}
	for name, c := range map[string]struct {
		obstacle  func(*scene, *application)
		runs      string
		rollbacks int
	}{
		"goes first": {
			obstacle:  func(*scene, *application) {},
			runs:      "1.2.0",
			rollbacks: 0,
		},
		"is awaited for a few minutes": {
			obstacle: func(s *scene, _ *application) {
				s.policy(api.FeedPolicy{Mode: api.AutoInstall, MinAge: 5 * time.Minute})
			},
			runs:      "1.2.0",
			rollbacks: 0,
		},
		"is not awaited for a day": {
			obstacle:  func(s *scene, _ *application) { s.policy(dailyMinAge) },
			runs:      "1.0.0",
			rollbacks: 1,
		},
		"fails its trial": {
			obstacle:  func(_ *scene, app *application) { app.neverReady("1.2.0") },
			runs:      "1.0.0",
			rollbacks: 1,
		},
		"fails its bake time, and is rolled back to the dead release": {
			obstacle: func(_ *scene, app *application) {
				time.AfterFunc(poll, func() { app.neverReady("1.2.0") })
			},
			runs:      "1.0.0",
			rollbacks: 2,
		},
		"cannot be downloaded": {
			obstacle: func(s *scene, _ *application) {
				s.site.Answer(func(_ string, r *http.Request, answer *http.Response) {
					if strings.HasSuffix(r.URL.Path, ".zip") {
						answer.StatusCode = http.StatusServiceUnavailable
					}
				})
			},
			runs:      "1.0.0",
			rollbacks: 1,
		},
	} {
		app := new(application)
		playApplication(t, name, one, app, func(s *scene) {
			s.installsDegraded(app, baked)
			c.obstacle(s, app)
			s.site.Publish("1.2.0")
			s.withdraws("1.1.0")
			s.after(15 * time.Minute)

			s.allRun(c.runs)
			if all := s.rollbacks(); len(all) != c.rollbacks {
				s.T.Errorf("rollbacks: %+v, want %d", all, c.rollbacks)
			}
		})
	}

	windowed := new(application)
	playApplication(t, "that waits for its window is installed after the rollback", one, windowed, func(s *scene) {
		s.installsDegraded(windowed, baked)
		s.policy(api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, Window: "01:00-02:00"})
		s.site.Publish("1.2.0")
		s.withdraws("1.1.0")
		s.allRun("1.0.0")

		s.after(time.Hour)
		s.allRun("1.2.0")
	})

	dead := new(application)
	playApplication(t, "that is dead too leads to the last good release", one, dead, func(s *scene) {
		s.installsDegraded(dead, baked)
		dead.degrade("1.2.0")
		s.site.Publish("1.2.0")
		s.withdraws("1.1.0")
		s.allRun("1.2.0")

		s.withdraws("1.2.0")
		s.allRun("1.0.0")
	})

	slow := new(application)
	playApplication(t, "whose download drags on is not awaited for ever", one, slow, func(s *scene) {
		s.installsDegraded(slow, baked)
		s.site.Answer(func(_ string, r *http.Request, answer *http.Response) {
			if strings.HasSuffix(r.URL.Path, ".zip") {
				answer.Body = trickle{ReadCloser: answer.Body, ctx: r.Context()}
			}
		})
		s.site.Publish("1.2.0")
		s.withdraws("1.1.0")
		s.allRun("1.1.0")
		s.statusSays("a newer release goes first")

		s.after(15 * time.Minute)
		s.allRun("1.0.0")
	})
}

// A trickle is a response body that delivers a byte every five seconds.
type trickle struct {
	io.ReadCloser
	ctx context.Context
}

func (b trickle) Read(p []byte) (int, error) {
	if err := wait.For(b.ctx, 5*time.Second); err != nil {
		return 0, err
	}
	return b.ReadCloser.Read(p[:1])
}

func TestFixForADeadReleaseFailsOnOneMember(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	failsOnM3 := func(c *upgrade.Config) {
		if c.Cluster.Self() == "m3" && c.Started.Identity.Version == "1.2.0" {
			c.Ready = func(context.Context) error { return errors.New("the port is taken") }
		}
	}

	for name, c := range map[string]struct {
		rollout tracking.Rollout
		want    string
	}{
		"all leave the release if the fix has stopped": {want: "m1 1.0.0, m2 1.0.0, m3 1.0.0"},
		"the others keep a fix that has finished": {
			rollout: tracking.Rollout{MaxFailures: 1},
			want:    "m1 1.2.0, m2 1.2.0, m3 1.1.0",
		},
	} {
		app := &application{edit: failsOnM3}
		playApplication(t, name, three, app, func(s *scene) {
			policy := baked
			policy.Rollout = c.rollout
			s.site.Publish("1.1.0")
			s.policy(policy)
			s.after(poll)
			app.degrade("1.1.0")
			s.after(5 * time.Minute)

			s.site.Publish("1.2.0")
			s.withdraws("1.1.0")
			s.after(2 * poll)
			if got := s.Versions(); got != c.want {
				s.T.Errorf("%s, want %s; %+v\n%v", got, c.want, s.status("m1").Rollback, s.run().Log)
			}
		})
	}
}
