package canary_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestTotalFailureStopsAtTheCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClients(t, (*process).isNew).cluster(nil, "m1", "m2", "m3")
		r := f.UpgradesTo(newVersion)
		wantVersions(t, f, "m1 1.0.0, m2 1.0.0, m3 1.0.0")
		if took := trialOf(t, r, "m2", "member.put-back"); r.Reason != reasons.PutBack || took > 20*time.Second {
			t.Fatalf("after %v: %s", took, r.FinalState)
		}
		rest(time.Minute)
		s := status(t, f.At("m3"))
		e := s.Analysis.Evidence
		if e.Member != "m2" || e.Verdict != tracking.VerdictFailed || e.Before.Requests < 1000 || e.Before.Failed != 0 ||
			e.After.Requests < 250 || e.After.Failed != e.After.Requests || len(e.Before.Series) == 0 || len(e.After.Series) == 0 {
			t.Errorf("evidence: %+v", e)
		}
		if end, _ := r.Ending(); end.Analysis == nil || end.Analysis.After.Failed != e.After.Failed {
			t.Errorf("evidence at the end of the run: %+v", end.Analysis)
		}
	})
}

func TestNoWayBackWinsOverTotalFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClients(t, (*process).isNew).cluster(func(c *upgrade.Config) {
			if c.Started.UpgradedFrom != "" {
				if err := c.Started.NoWayBack(t.Context()); err != nil {
					t.Error(err)
				}
			}
		}, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{})
		rest(2 * time.Minute)
		wantVersions(t, f, "m1 1.0.0, m2 1.1.0, m3 1.0.0")
		wantAlarm(t, f.At("m1"), "has not served any request successfully", true)
	})
}

// In each case the new binary fails every request for a while, and has to stay.
func TestFailuresThatCauseNoRollback(t *testing.T) {
	firstMinute := func(p *process) bool { return p.isNew() && p.age() < time.Minute }
	var outage atomic.Bool
	for name, c := range map[string]struct {
		fails func(*process) bool
		edit  func(*upgrade.Config)
		skip  []string
	}{
		"a warm-up that Ready declares": {fails: firstMinute, edit: func(c *upgrade.Config) {
			born := time.Now()
			c.Ready = func(context.Context) error {
				if c.Started.UpgradedFrom != "" && time.Since(born) < time.Minute {
					return errBroken
				}
				return nil
			}
		}},
		"a warm-up that StillStarting declares": {fails: firstMinute, edit: func(c *upgrade.Config) {
			time.AfterFunc(5*time.Second, c.Started.StillStarting)
		}},
		"a warm-up that the previous binary had too": {fails: func(p *process) bool {
			return p.age() < 12*time.Second || p.isNew() && p.age() < 30*time.Second
		}},
		"an outage that began before the run": {fails: func(p *process) bool { return p.isNew() || p.age() > 50*time.Second }},
		"an outage that began in the drain": {fails: func(*process) bool { return outage.Load() }, edit: func(c *upgrade.Config) {
			c.Drain = func(context.Context) (func(), error) {
				outage.Store(true)
				time.Sleep(4 * time.Second)
				return func() {}, nil
			}
		}},
		"an outage that begins later in the trial": {
			fails: func(p *process) bool { return p.isNew() && p.age() > 15*time.Second },
			edit:  func(c *upgrade.Config) { c.MinHealthy = time.Minute },
		},
		"the trial has ended": {
			fails: func(p *process) bool { return p.isNew() && p.age() > 5*time.Second },
			edit:  func(c *upgrade.Config) { c.MinHealthy = time.Second },
		},
		"automatic rollback is off": {fails: (*process).isNew, edit: func(c *upgrade.Config) { c.StartLimit = -1 }},
		"the operator skips it":     {fails: (*process).isNew, skip: []string{"canary-analysis"}},
		"the application turns it off": {
			fails: (*process).isNew, edit: func(c *upgrade.Config) { c.SkipChecks = []string{"canary-analysis"} },
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newClients(t, c.fails).cluster(c.edit, "m1")
			f.Start("m1", upgrade.StartOptions{Skip: c.skip})
			r := f.Ends()
			rest(2 * time.Minute)
			if wantVersions(t, f, "m1 1.1.0"); r.Status != tracking.Finished {
				t.Error(r.FinalState)
			}
		})
	}
}

// The restored binary has served for only a moment, and passes on the baseline that it had before.
func TestImmediateRetryIsJudged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClients(t, (*process).isNew).cluster(nil, "m1")
		f.UpgradesTo(newVersion)
		_, err := f.At("m1").Retry(t.Context(), upgrade.RetryOptions{Skip: []string{"failed-before"}})
		f.Must(err)
		if r := f.Ends(); r.Reason != reasons.PutBack || r.RetryOf == "" {
			t.Error(r.FinalState)
		}
	})
}

func TestCancelledCanaryFinishesItsTrial(t *testing.T) {
	for name, c := range map[string]struct {
		fails func(*process) bool
		want  string
	}{
		"good": {never, "m1 1.0.0, m2 1.1.0, m3 1.0.0"},
		"bad":  {(*process).isNew, "m1 1.0.0, m2 1.0.0, m3 1.0.0"},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newClients(t, c.fails).cluster(nil, "m1", "m2", "m3")
			f.Start("m1", upgrade.StartOptions{})
			rest(5 * time.Second)
			asked := time.Now()
			go f.At("m1").Unstage(t.Context(), upgrade.UnstageOptions{})
			if f.AwaitRemoved(); time.Since(asked) > 5*time.Second {
				t.Errorf("the cancellation took %v", time.Since(asked))
			}
			rest(20 * time.Second)
			if wantVersions(t, f, c.want); f.At("m2").Guard.OnTrial() {
				t.Error("m2 is still on trial")
			}
			if a := status(t, f.At("m1")).Analysis; name == "bad" && (a == nil || a.Evidence.Verdict != "failed") {
				t.Errorf("analysis: %+v", a)
			}
		})
	}
}

func TestAllowanceForUnluckyMembers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	firstStartOn := func(members string) func(*process) bool {
		return func(p *process) bool { return p.isNew() && p.start == 1 && strings.Contains(members, p.member) }
	}
	for name, c := range map[string]struct {
		fails    func(*process) bool
		waves    string
		want     tracking.Status
		restarts string // checked if the members go one at a time
	}{
		"one member gets a second turn": {firstStartOn("c"), "", tracking.Finished, "b c d e c a"},
		"also in waves":                 {firstStartOn("c"), "1,2", tracking.Finished, ""},
		"also the leader":               {firstStartOn("a"), "", tracking.Finished, "b c d e a a"},
		"but no third":                  {func(p *process) bool { return p.isNew() && p.member == "c" }, "", tracking.Failed, "b c d e c"},
		"not the canary":                {firstStartOn("b"), "", tracking.Failed, "b"},
		"not in the first wave":         {firstStartOn("c"), "2", tracking.Failed, ""},
		"not two of five":               {firstStartOn("c d"), "", tracking.Failed, "b c d"},
		"not two in one wave":           {firstStartOn("c d"), "1,2", tracking.Failed, ""},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newClients(t, c.fails).fleet("a", "b", "c", "d", "e")
			f.Stage("a", newVersion)
			if _, err := f.At("a").Start(t.Context(), upgrade.StartOptions{Rollout: tracking.Rollout{Waves: c.waves}}); err != nil {
				t.Fatal(err)
			}
			r := f.Ends(c.want)
			if got := f.Restarts(); c.restarts != "" && got != c.restarts {
				t.Errorf("restarts: %s, want %s\n%v", got, c.restarts, r.Log)
			}
			if c.want == tracking.Finished {
				f.Have("a 1.1.0, b 1.1.0, c 1.1.0, d 1.1.0, e 1.1.0")
			}
		})
	}
}

func TestNoAllowanceForVotersOrOtherFailures(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "a voter", func(t *testing.T) {
		f := newClients(t, func(p *process) bool { return p.isNew() && p.member == "m3" && p.start == 1 }).cluster(nil, "m1", "m2", "m3")
		if r := f.UpgradesTo(newVersion); r.FailedMember != "m3" {
			t.Error(r.FinalState)
		}
	})
	inBubble(t, "never ready", func(t *testing.T) {
		c := newClients(t, never)
		f := enginetest.NewServers(t, func(id string, config *upgrade.Config) {
			if c.attach(id, config); id == "c" && config.Started.UpgradedFrom != "" {
				config.Ready = func(context.Context) error { return errBroken }
			}
			config.ConfirmTimeout = 2 * time.Minute
		}, "a", "b", "c")
		rest(time.Minute)
		f.Begin("a", newVersion)
		if r := f.Ends(tracking.Failed); r.Reason != reasons.PutBack || f.Restarts() != "b c" {
			t.Error(r.Log)
		}
	})
}

// The run has judged the release, and the binary of an old image is no baseline for it.
func TestMemberThatCatchesUpIsNotJudged(t *testing.T) {
	inBubble(t, "all its requests fail", func(t *testing.T) {
		c := newClients(t, func(p *process) bool { return p.member == "late" && p.isNew() })
		f := enginetest.NewServers(t, c.attach, "a", "b")
		f.Upgrade("a", newVersion)
		f.Edit = func(id string, config *upgrade.Config) { // the old binary serves for long enough to have a baseline
			c.attach(id, config)
			config.Fleet.(*fleettest.Handle).SetAway(config.Started.Identity.Version == oldVersion)
		}
		f.Add("late", oldVersion)
		rest(time.Minute)
		f.Link("late").SetAway(false)
		rest(2 * time.Minute)
		f.Have("a 1.1.0, b 1.1.0, late 1.1.0")
	})
}

func TestReleaseIsExcusedIfThePreviousBinaryFailsToo(t *testing.T) {
	for name, c := range map[string]struct {
		fails   func(*process) bool
		excused bool
	}{
		"an outage":      {func(p *process) bool { return p.isNew() || p.start > 1 }, true},
		"a bad release":  {(*process).isNew, false},
		"a later outage": {func(p *process) bool { return p.isNew() || p.start > 1 && p.age() > 30*time.Second }, false},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newClients(t, c.fails).cluster(nil, "m1")
			f.UpgradesTo(newVersion)
			rest(2 * time.Minute)
			if j := f.At("m1").Journal(); len(j.Failed) != 1 || (len(j.Blamed()) == 0) != c.excused {
				t.Errorf("failed %v, blamed %v", j.Failed, j.Blamed())
			}
		})
	}
}

// A restart of a member during an outage of the cluster would make that worse.
func TestNoRollbackWhileTheRecordIsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClients(t, func(p *process) bool { return p.isNew() && p.member == "b" && p.age() < time.Minute }).fleet("a", "b", "c")
		f.Begin("a", newVersion)
		f.Until(func(r tracking.Run) bool { return r.Turn("b") != nil && r.Turn("b").State == tracking.Rejoining })
		rest(2 * time.Second)
		for _, away := range []bool{true, false} {
			for _, id := range []string{"a", "b", "c"} {
				f.Link(id).SetAway(away)
			}
			rest(time.Minute)
		}
		f.Ends(tracking.Finished)
	})
}

func TestFailingBinaryIsNoBaseline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClients(t, func(*process) bool { return true }).cluster(nil, "m1")
		f.Start("m1", upgrade.StartOptions{})
		if e := f.Ends().Analyzed().Evidence; e == nil || !strings.Contains(e.Text, "previous binary served too few") {
			t.Errorf("evidence: %+v", e)
		}
	})
}
