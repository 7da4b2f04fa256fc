package canary_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func TestLengthOfTrials(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const s = time.Second
	for name, c := range map[string]struct {
		noTraffic, standalone bool
		by                    string
		edit                  func(*upgrade.Config)
		first, later          time.Duration
	}{
		"by default":            {first: 60 * s, later: 10 * s},
		"without traffic":       {noTraffic: true, first: 10 * s, later: 10 * s},
		"without other members": {standalone: true, by: decide.ByPolicy, first: 10 * s},
		"in an automatic run":   {by: decide.ByPolicy, first: 600 * s, later: 10 * s},
		"with MinHealthy":       {edit: func(c *upgrade.Config) { c.MinHealthy = 3 * s }, first: 3 * s, later: 3 * s},
		"with that, automatic": {
			by: decide.ByPolicy, edit: func(c *upgrade.Config) { c.MinHealthy = 3 * s }, first: 600 * s, later: 3 * s,
		},
		"with ConfirmTimeout":    {edit: func(c *upgrade.Config) { c.ConfirmTimeout = 40 * s }, first: 32 * s, later: 10 * s},
		"with a hand-over limit": {edit: func(c *upgrade.Config) { c.Restart.ConfirmTimeout = 30 * s }, first: 24 * s, later: 10 * s},
		"with MemberTimeout": {
			edit: func(c *upgrade.Config) { c.MemberTimeout, c.ConfirmTimeout = 50*s, time.Hour }, first: 39 * s, later: 10 * s,
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, never)
			ids := []string{"m1", "m2", "m3"}
			first := "m2"
			verdict := tracking.VerdictPassed
			if c.noTraffic {
				clients.set(nil)
				verdict = tracking.VerdictNotJudged
			}
			if c.standalone {
				ids = ids[:1]
				first = "m1"
			}
			f := clients.cluster(c.edit, ids...)
			f.Start("m1", upgrade.StartOptions{By: c.by})
			r := f.Ends()
			if got := trialOf(t, r, first, "member.accepted"); (got - c.first).Abs() > 2*s {
				t.Errorf("the first trial took %v, want %v", got, c.first)
			}
			if !c.standalone && (trialOf(t, r, "m3", "member.accepted")-c.later).Abs() > 2*s {
				t.Errorf("the second trial took %v, want %v", trialOf(t, r, "m3", "member.accepted"), c.later)
			}
			if e := r.Analyzed().Evidence; r.Status != tracking.Finished || e == nil || e.Member != first || e.Verdict != verdict {
				t.Errorf("%s; evidence: %+v", r.FinalState, e)
			}
		})
	}
}

func TestMinHealthyOfALoadBalancerKeepsTheCanary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, waves := range map[string]string{"one at a time": "", "in waves": "1,100%"} {
		inBubble(t, name, func(t *testing.T) {
			failsLate := func(p *process) bool { return p.isNew() && p.age() > 40*time.Second }
			c := newClients(t, failsLate)
			f := enginetest.NewServers(t, func(id string, config *upgrade.Config) {
				c.attach(id, config)
				config.MinHealthy = 15 * time.Second
				config.Rollout.Waves = waves
			}, "a", "b", "c")
			rest(time.Minute)

			f.Begin("a", newVersion)
			rest(2 * time.Minute)
			if restarts := f.Restarts(); restarts != "b" {
				t.Errorf("restarts: %s, want only the canary", restarts)
			}
		})
	}
}

// The canary of an automatic run is on trial for longer than the time that it had to become ready.
func TestProlongedTrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "survives a short time without readiness", func(t *testing.T) {
		f := newClients(t, never).cluster(func(c *upgrade.Config) {
			born := time.Now()
			c.Ready = func(context.Context) error {
				if age := time.Since(born); c.Started.UpgradedFrom != "" && age > 300*time.Second && age < 340*time.Second {
					return errBroken
				}
				return nil
			}
		}, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{By: decide.ByPolicy})
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Error(r.FinalState)
		}
	})
	inBubble(t, "counts every crash", func(t *testing.T) {
		f := newClients(t, never).cluster(nil, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{By: decide.ByPolicy})
		for range 3 {
			rest(90 * time.Second)
			f.At("m2").Dies()
		}
		if r := f.Ends(); !strings.Contains(r.FinalState, "exited 3 times in its trial") {
			t.Error(r.FinalState)
		}
	})
	inBubble(t, "shows its evidence", func(t *testing.T) {
		f := newClients(t, never).cluster(nil, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{})
		rest(4 * time.Second)
		if w := status(t, f.At("m3")).Waiting; w == nil || !strings.Contains(w.Message, "canary analysis") {
			t.Errorf("a watch shows only the first message of a wait: %+v", w)
		}
		rest(26 * time.Second)
		s := status(t, f.At("m3"))
		if e := s.Analysis.Evidence; e.Verdict != tracking.VerdictPending || e.After.Requests < 400 || s.Waiting.Reason != reasons.Soaking {
			t.Errorf("evidence %+v, waiting %+v", e, s.Waiting)
		}
	})
}

func TestFirstErrorsAreNoPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClients(t, oneInTen).cluster(nil, "m1")
		f.Start("m1", upgrade.StartOptions{})
		for range 10 {
			rest(time.Second)
			if a := f.At("m1").Snapshot().Analysis; a != nil && a.Verdict == tracking.VerdictPassed {
				t.Fatalf("%+v", a)
			}
		}
	})
}

// heldCluster returns a cluster whose canary m2 is degraded.
func heldCluster(t *testing.T) (*clients, *enginetest.Cluster) {
	c := newClients(t, oneInTen)
	f := c.cluster(shortTimeout, "m1", "m2", "m3")
	f.Start("m1", upgrade.StartOptions{})
	rest(time.Minute)
	wantAlarm(t, f.At("m3"), "% of its requests, up from 0.0%", true)
	return c, f
}

// shortTimeout is for tests that outwait MemberTimeout.
func shortTimeout(c *upgrade.Config) { c.MemberTimeout = 10 * time.Minute }

const onlyTheCanary, allMembers = "m1 1.0.0, m2 1.1.0, m3 1.0.0", "m1 1.1.0, m2 1.1.0, m3 1.1.0"

func TestDegradationHoldsTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "until an operator resumes", func(t *testing.T) {
		c, f := heldCluster(t)
		rest(12 * time.Minute) // longer than any timeout
		wantVersions(t, f, onlyTheCanary)
		if alarms := c.alarms(); len(alarms) != 1 || alarms[0].Analysis.After.Failed == 0 {
			t.Errorf("alarms: %+v", alarms)
		}
		f.Must(f.At("m3").Resume(t.Context(), upgrade.PauseOptions{}))
		f.Ends()
		wantVersions(t, f, allMembers)
		rest(11 * time.Minute)
		wantAlarm(t, f.At("m1"), "", false)
	})
	inBubble(t, "until it clears", func(t *testing.T) {
		c, f := heldCluster(t)
		c.set(never)
		f.Ends()
		wantVersions(t, f, allMembers)
		wantAlarm(t, f.At("m1"), "", false)
	})
	inBubble(t, "and an operator's pause outlasts it", func(t *testing.T) {
		c, f := heldCluster(t)
		f.Must(f.At("m1").Pause(t.Context(), upgrade.PauseOptions{By: "jane"}))
		c.set(never)
		rest(5 * time.Minute)
		wantAlarm(t, f.At("m1"), "", false)
		wantVersions(t, f, onlyTheCanary)
	})
	inBubble(t, "and the end of that pause does not overrule it", func(t *testing.T) {
		_, f := heldCluster(t)
		f.Must(f.At("m1").Pause(t.Context(), upgrade.PauseOptions{By: "jane"}))
		f.Must(f.At("m1").Resume(t.Context(), upgrade.PauseOptions{By: "john"}))
		rest(time.Minute)
		wantAlarm(t, f.At("m1"), "on m2", true)
		wantVersions(t, f, onlyTheCanary)
	})
	inBubble(t, "also after a restart of the canary", func(t *testing.T) {
		c, f := heldCluster(t)
		c.set(func(p *process) bool { return p.age() > 5*time.Minute && oneInTen(p) }) // as a leak would
		f.At("m2").Dies()
		rest(15 * time.Minute)
		wantVersions(t, f, onlyTheCanary)
	})
	inBubble(t, "and can be rolled back", func(t *testing.T) {
		_, f := heldCluster(t)
		_, err := f.At("m1").Rollback(t.Context(), upgrade.RollbackOptions{Now: true})
		f.Must(err)
		rest(2 * time.Minute)
		wantVersions(t, f, "m1 1.0.0, m2 1.0.0, m3 1.0.0")
	})
	inBubble(t, "also if the canary is evicted", func(t *testing.T) {
		f := newClients(t, oneInTen).fleet("a", "b", "c", "d")
		f.Begin("a", newVersion)
		rest(90 * time.Second)
		f.Terminate("b")
		rest(15 * time.Minute)
		wantAlarm(t, f.At("a"), "on b", true)
	})
}

func TestAlarmNeedsAQuarterOfTheMembers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		c := newClients(t, never)
		f := c.fleet("a", "b", "c", "d", "e")
		f.Upgrade("a", newVersion)
		c.set(func(p *process) bool { return p.member == "c" && oneInTen(p) })
		rest(2 * time.Minute)
		wantAlarm(t, f.At("a"), "", false)
		if a := status(t, f.At("a")).Analysis; len(a.Degraded) != 1 || a.Evidence.Member != "c" {
			t.Errorf("analysis: %+v", a)
		}
		c.set(func(p *process) bool { return (p.member == "c" || p.member == "d") && oneInTen(p) })
		rest(2 * time.Minute)
		wantAlarm(t, f.At("e"), "2 of 5 judged members", false)
		c.set(func(p *process) bool { return p.member != "e" && oneInTen(p) })
		rest(2 * time.Minute)
		wantAlarm(t, f.At("e"), "4 of 5 judged members", false)
	})
}

func TestTroubleAfterTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		bakeTime, after time.Duration
		unstage, alarms bool
	}{
		"soon":             {after: 5 * time.Minute, alarms: true},
		"after an unstage": {after: 5 * time.Minute, unstage: true, alarms: true},
		"late":             {after: 11 * time.Minute},
		"in the bake time": {bakeTime: time.Hour, after: 40 * time.Minute, alarms: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, never)
			f := clients.cluster(nil, "m1")
			f.Start("m1", upgrade.StartOptions{BakeTime: c.bakeTime})
			if f.Ends(); c.unstage {
				f.Unstage()
			}
			rest(c.after)
			clients.set((*process).isNew)
			rest(time.Minute)
			wantVersions(t, f, "m1 1.1.0")
			if got := len(clients.alarms()); got == 1 != c.alarms {
				t.Fatalf("%d alarms", got)
			}
			f.Must(f.At("m1").Commit(t.Context(), upgrade.CommitOptions{}))
			rest(5 * time.Second)
			if wantAlarm(t, f.At("m1"), "", false); f.At("m1").Journal().Analysis.Baseline != nil {
				t.Error("the journal still has the baseline")
			}
		})
	}
}
