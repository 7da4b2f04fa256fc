package scenariotest

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

const day = 24 * time.Hour

var (
	one      = three[:1]
	baked    = api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: time.Hour}
	retrying = api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: time.Hour, RetryRolledBack: true}
)

// A world decides when the members are ready.
type world struct {
	ready func(member, version string, age time.Duration) error // may be nil

	outages atomic.Int32 // that begin with the next starts of 1.1.0 on the member where, or on any
	where   string

	mu     sync.Mutex
	upFrom time.Time // the end of the database's outage
}

func (w *world) outage() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.upFrom = time.Now().Add(15 * time.Minute)
}

func (w *world) edit(c *upgrade.Config) {
	id, version, began := string(c.Cluster.Self()), c.Started.Identity.Version, time.Now()
	c.ConfirmTimeout = 2 * time.Minute
	if version == "1.1.0" && c.Started.UpgradedFrom != "" && (w.where == "" || w.where == id) && w.outages.Add(-1) >= 0 {
		w.outage()
	}
	c.Ready = func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if time.Now().Before(w.upFrom) {
			return errors.New("no database")
		} else if w.ready == nil {
			return nil
		}
		return w.ready(id, version, time.Since(began))
	}
}

func withOutages(n int32) *world {
	w := new(world)
	w.outages.Store(n)
	return w
}

func badRelease(_, version string, _ time.Duration) error {
	if version == "1.1.0" {
		return errors.New("not ready")
	}
	return nil
}

// begins publishes 1.1.0, and waits until the first try is over.
func (s *scene) begins(p api.FeedPolicy) {
	s.site.Publish("1.1.0")
	s.policy(p)
	s.after(25 * time.Minute)
}

// awaits fails unless try n of 1.1.0 is due in about a day.
func (s *scene) awaits(n string) {
	s.T.Helper()
	w := s.waits("1.0.0", "DailyLimit")
	if left := time.Until(w.Until); !strings.Contains(w.Message, "try "+n+" of 3") || left < 22*time.Hour || left > day {
		s.T.Fatalf("%+v, at %v", w, time.Now())
	}
}

// nextDay lets a day pass, and then d. The members are down for most of it, which is much faster to simulate.
func (s *scene) nextDay(d time.Duration) {
	const down = day - 40*time.Minute
	s.SetDowntime(down)
	for id := range s.Machines {
		s.At(id).Guard.AskedToEnd()
		s.At(id).Kill(enginetest.ErrKilled)
	}
	s.after(down - time.Minute)
	s.SetDowntime(time.Second)
	s.after(day - down + time.Minute + d)
}

func (s *scene) tried(n int) {
	s.T.Helper()
	if got := s.site.Asked(".zip"); len(got) != n {
		s.T.Fatalf("%d downloads, want %d", len(got), n)
	}
}

func (s *scene) heldBack(times int) {
	s.T.Helper()
	if got := strings.Count(s.sentNotices(), "auto.stopped 1.1.0 TriedBefore"); got != times {
		s.T.Fatalf("notices: %s", s.sentNotices())
	}
}

func (s *scene) crash(id string, times int) {
	for range times {
		s.At(id).Kill(enginetest.ErrKilled)
		s.after(2 * time.Minute)
	}
}

func TestExcusedReleaseIsInstalledNextDay(t *testing.T) {
	w := withOutages(1)
	play(t, one, w.edit, func(t *testing.T, s *scene) {
		s.begins(baked)
		s.awaits("2")
		s.nextDay(-30 * time.Minute)
		s.tried(1)
		s.after(20 * time.Minute)
		s.waits("1.1.0", "UpToDate")
		s.heldBack(0)
	})
}

func TestExcuseAllowsTwoMoreTries(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	w := withOutages(10)
	play(t, three, w.edit, func(t *testing.T, s *scene) {
		s.begins(baked)
		for i, next := range []string{"2", "3"} {
			s.awaits(next)
			s.Restore(s.RecordKeys()) // all members restart, and the history is gone
			s.after(time.Minute)
			s.Sim.Lead([]cluster.MemberID{"m2", "m3"}[i])
			s.after(time.Minute)
			s.awaits(next)
			s.heldBack(0)
			s.nextDay(10 * time.Minute)
		}
		s.waits("1.0.0", "TriedBefore")
		s.Restore(s.RecordKeys())
		s.nextDay(time.Minute)
		s.waits("1.0.0", "TriedBefore")
		if s.tried(3); !strings.Contains(s.sentNotices(), "auto.stopped 1.1.0 TriedBefore") {
			t.Errorf("notices: %s", s.sentNotices())
		}
	})
}

func TestExcuseAfterTheRollbackOfTheBakeTime(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, ids := range [][]string{one, three} {
		if len(ids) > 1 && !tiertest.Runs(t, tiertest.Proof) {
			continue
		}
		w := new(world)
		play(t, ids, w.edit, func(t *testing.T, s *scene) {
			s.begins(baked)
			w.outage()
			s.after(20 * time.Minute)
			s.awaits("2")
			s.nextDay(poll)
			s.waits("1.1.0", "UpToDate")
			s.heldBack(0)
		})
	}
}

func TestSlowStartIsNoExcuse(t *testing.T) {
	for name, slow := range map[string]func(starts int) (time.Duration, string){
		"always, with the same error": func(int) (time.Duration, string) { return 40 * time.Second, "not ready" },
		"once, with another error": func(starts int) (time.Duration, string) {
			return time.Duration(starts-1) * time.Minute, "warming up"
		},
	} {
		t.Run(name, func(t *testing.T) {
			var starts atomic.Int32
			w := &world{ready: func(id, version string, age time.Duration) error {
				if takes, text := slow(int(starts.Load())); version == "1.0.0" && age < takes {
					return errors.New(text)
				}
				return badRelease(id, version, age)
			}}
			play(t, one, func(c *upgrade.Config) {
				if w.edit(c); c.Started.Identity.Version == "1.0.0" {
					starts.Add(1)
				}
			}, func(t *testing.T, s *scene) {
				s.begins(baked)
				s.waits("1.0.0", "TriedBefore")
				s.after(poll)
				s.heldBack(1)
			})
		})
	}
}

func TestExcuseForCrashes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		after func(s *scene)
		want  string
	}{
		"as often":   {func(s *scene) { s.crash("m1", 3) }, "DailyLimit"},
		"less often": {func(s *scene) { s.crash("m1", 2) }, "TriedBefore"},
		"much later": {func(s *scene) { s.after(time.Hour); s.crash("m1", 3) }, "TriedBefore"},
		"stops on request": {func(s *scene) {
			for range 3 {
				s.At("m1").Guard.AskedToEnd()
				s.crash("m1", 1)
			}
		}, "TriedBefore"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, one, nil, func(t *testing.T, s *scene) {
				s.begins(baked)
				s.crash("m1", 3)
				c.after(s)
				s.waits("1.0.0", c.want)
			})
		})
	}
}

// The canary analysis calls Excuse.
func TestExcuseByTheJournal(t *testing.T) {
	w := &world{ready: badRelease}
	play(t, one, w.edit, func(t *testing.T, s *scene) {
		s.begins(baked)
		s.waits("1.0.0", "TriedBefore")
		s.Must(s.At("m1").EditJournal(func(j *journal.Journal) { j.Excuse("1.1.0") }))
		s.awaits("2")
		s.latest("m1", "") // an operator need not wait, name the version or skip a check
	})
}

func TestPolicyRetriesAnyAutomaticRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	w := &world{ready: badRelease}
	play(t, one, w.edit, func(t *testing.T, s *scene) {
		s.begins(retrying)
		s.awaits("2")
		s.nextDay(10 * time.Minute)
		s.awaits("3")
		s.heldBack(0)
		s.nextDay(10 * time.Minute)
		s.nextDay(10 * time.Minute)
		s.waits("1.0.0", "TriedBefore")
		s.tried(3)
		s.heldBack(1)
	})
	play(t, one, nil, func(t *testing.T, s *scene) {
		s.begins(retrying)
		s.crash("m1", 3)
		s.after(10 * time.Minute)
		s.awaits("2")
		s.nextDay(poll)
		s.waits("1.1.0", "UpToDate")
	})
}

func TestNoRetryAfterAnOperator(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, story := range map[string]func(*scene, *world){
		"rollback": func(s *scene, w *world) {
			s.begins(retrying)
			w.outage()
			s.after(time.Second) // the last result of the Ready hook would still count
			s.RollsBack("m1", api.RollbackOptions{By: "jane"})
		},
		"put-back": func(s *scene, w *world) {
			w.outages.Store(1)
			s.Once(enginetest.InState("m1", tracking.Rejoining), func() {
				go func() { _ = s.At("m1").Guard.Withdraw(journal.CauseOperator.Failure("was stopped by jane"), false) }()
			})
			s.begins(retrying)
		},
		"cancel": func(s *scene, w *world) {
			w.outages.Store(1)
			s.Once(enginetest.InState("m1", tracking.Rejoining), func() {
				go s.At("m1").Unstage(s.Ctx, api.UnstageOptions{By: "jane"})
			})
			s.begins(retrying)
		},
		"unstage of the failed run": func(s *scene, w *world) {
			w.outages.Store(1)
			s.begins(retrying)
			s.Unstage()
		},
		"unstage of the retry": func(s *scene, w *world) {
			w.outages.Store(1)
			s.begins(retrying)
			s.Must(s.fetch("m1", ""))
			s.Unstage()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := new(world)
			play(t, one, w.edit, func(t *testing.T, s *scene) {
				story(s, w)
				s.after(30 * time.Minute)
				s.waits("1.0.0", "TriedBefore")
				s.Restore(s.RecordKeys())
				s.after(30 * time.Minute)
				s.waits("1.0.0", "TriedBefore")
				s.heldBack(0)
			})
		})
	}
}

func TestRetryCompletesAFailedRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	w := withOutages(1)
	w.where = "m1" // the leader, which goes last
	play(t, three, w.edit, func(t *testing.T, s *scene) {
		s.begins(atOnce)
		s.site.Publish("1.2.0")
		s.after(poll)
		if w := s.status("m2").Waiting; s.Versions() != "m1 1.0.0, m2 1.1.0, m3 1.1.0" || w.Reason != "DailyLimit" {
			t.Fatalf("%s: %+v", s.Versions(), w)
		}
		s.nextDay(10 * time.Minute)
		s.waits("1.1.0", "DailyLimit")
	})
}

func TestRequiredReleaseAwaitsItsRetry(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	w := withOutages(1)
	play(t, one, w.edit, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0", "1.2.0")
		s.site.Edit("1.1.0", func(r *feed.Release) { r.Required = true })
		s.policy(atOnce)
		s.after(30 * time.Minute)
		s.awaits("2")
		s.nextDay(0)
		s.nextDay(10 * time.Minute)
		if s.waits("1.2.0", "UpToDate"); strings.Contains(s.sentNotices(), "auto.stopped") {
			t.Errorf("notices: %s", s.sentNotices())
		}
	})
}

// The option is stored beside the policy, and applies only to that policy.
func TestRetryOptionIsStoredBesideItsPolicy(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		_, err := s.At("m1").Feed().SetPolicy(s.Ctx, api.FeedPolicy{Mode: api.AutoDownload, RetryRolledBack: true})
		enginetest.RefusedFor(t, err, "BadRequest")
		s.policy(retrying)
		data, rev, err := s.Record.Load(s.Ctx, "feed")
		var fields map[string]json.RawMessage
		s.Must(errors.Join(err, json.Unmarshal(data, &fields)))
		if strings.Contains(string(fields["policy"]), "retry") || !s.status("m1").Policy.RetryRolledBack {
			t.Fatalf("%s", data)
		}
		fields["policy"] = json.RawMessage(`{"mode":"install"}`)
		data, _ = json.Marshal(fields)
		_, err = s.Record.Swap(s.Ctx, "feed", rev, data)
		if s.Must(err); s.status("m1").Policy.RetryRolledBack {
			t.Error("the option has outlasted its policy")
		}
	})
}

// A download by an operator stores the shared value without a policy.
func TestDefaultPolicySurvivesBeingStored(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		_, err := s.Record.Swap(s.Ctx, "feed", "", []byte(`{"format":1,"policy":null,"retry_policy":null}`))
		if s.Must(err); s.status("m1").Policy != (api.FeedPolicy{Mode: api.AutoNotify}) {
			t.Errorf("policy: %+v", s.status("m1").Policy)
		}
	})
}
