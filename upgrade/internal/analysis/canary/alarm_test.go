package canary_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// The second member has its turn, and is still draining when the first one raises the alarm.
func TestAlarmHoldsThePreRestartGate(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "until it ends", func(t *testing.T) {
		drained := make(chan bool, 10)
		clients := newClients(t, func(p *process) bool { return p.isNew() && p.age() > 4*time.Second })
		f := clients.cluster(func(c *upgrade.Config) {
			shortTimeout(c)
			if shortMinHealthy(c); c.Cluster.Self() == "m3" {
				c.Drain = func(context.Context) (func(), error) {
					time.Sleep(25 * time.Second)
					drained <- true
					return func() { drained <- false }, nil
				}
			}
		}, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{})
		rest(12 * time.Minute) // longer than any timeout
		wantVersions(t, f, onlyTheCanary)
		wantAlarm(t, f.At("m1"), "on m2", true)
		if len(drained) != 2 {
			t.Errorf("%d calls of Drain and its undo, want one of each", len(drained))
		}
		clients.set(never)
		f.Ends()
		wantVersions(t, f, allMembers)
	})
}

// alarmedFleet returns a fleet whose release has failed every request since its run ended.
func alarmedFleet(t *testing.T) (*clients, *enginetest.Servers) {
	c := newClients(t, never)
	f := c.fleet("a", "b", "c")
	f.Upgrade("a", newVersion)
	rest(time.Minute)
	c.set((*process).isNew)
	rest(time.Minute)
	wantAlarm(t, f.At("a"), "3 of 3", false)
	return c, f
}

func replaceMachines(f *enginetest.Servers, old ...string) {
	for _, id := range old {
		f.Add(id+"2", oldVersion)
		rest(2 * time.Minute)
		f.Terminate(id)
	}
	rest(30 * time.Minute)
}

func TestEndOfAnAlarm(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		do   func(*testing.T, *clients, *enginetest.Servers)
		want string // in the notice; "" if the alarm stands
	}{
		"the members recover": {func(_ *testing.T, c *clients, _ *enginetest.Servers) { c.set(never) },
			"1.1.0 has recovered"},
		"the clients give up": {func(_ *testing.T, c *clients, _ *enginetest.Servers) { c.set(nil) }, ""},
		"they give up, and the members restart": {func(_ *testing.T, c *clients, f *enginetest.Servers) {
			c.set(nil)
			for _, id := range []string{"a", "b", "c"} {
				f.At(id).Dies()
				rest(time.Minute)
			}
		}, ""},
		"an operator restarts the members": {func(t *testing.T, _ *clients, f *enginetest.Servers) {
			if _, err := f.At("a").Restart(t.Context(), upgrade.RestartOptions{}); err != nil {
				t.Fatal(err)
			}
			f.Until(func(r tracking.Run) bool { return r.Restart.Status == tracking.Finished })
		}, ""},
		"the machines are replaced": {func(_ *testing.T, _ *clients, f *enginetest.Servers) {
			replaceMachines(f, "a", "b", "c")
		}, ""},
		"two are replaced, and one recovers": {func(_ *testing.T, c *clients, f *enginetest.Servers) {
			replaceMachines(f, "a", "b")
			c.set(never)
		}, ""},
		"they are replaced, and an operator resumes": {func(t *testing.T, _ *clients, f *enginetest.Servers) {
			replaceMachines(f, "a", "b", "c")
			s := status(t, f.At("a2"))
			if next := situation.Of(&s, s.ObservedAt).Next; !slices.ContainsFunc(next, func(s situation.Step) bool {
				return slices.Equal(s.Command, []string{"resume"})
			}) {
				t.Errorf("next steps: %+v", next)
			}
			if err := f.At("a2").Resume(t.Context(), upgrade.PauseOptions{By: "jane"}); err != nil {
				t.Fatal(err)
			}
		}, "an operator has overruled it"},
		"an operator commits": {func(t *testing.T, _ *clients, f *enginetest.Servers) {
			if err := f.At("c").Commit(t.Context(), upgrade.CommitOptions{}); err != nil {
				t.Fatal(err)
			}
		}, "1.1.0 was committed"},
		"the next archive is staged": {func(_ *testing.T, _ *clients, f *enginetest.Servers) {
			f.Stage("c", "1.2.0")
		}, ""},
	} {
		inBubble(t, name, func(t *testing.T) {
			clients, f := alarmedFleet(t)
			c.do(t, clients, f)
			rest(15 * time.Minute)
			asked := f.At("c")
			if strings.Contains(name, "replaced") {
				asked = f.At("a2")
			}
			s := status(t, asked)
			stands := c.want == ""
			if state := situation.Of(&s, s.ObservedAt).State; (state == situation.StateAlarm) != stands {
				t.Errorf("state %s, analysis %+v", state, s.Analysis)
			}
			report, err := asked.Check(t.Context(), upgrade.CheckOptions{})
			if warns := slices.ContainsFunc(report.Checks, func(c api.Check) bool {
				return c.ID == api.CheckAlarm && c.Result == api.Fail && c.Severity == api.Warning
			}); err != nil || warns != stands {
				t.Errorf("check warns: %v, %v", warns, err)
			}
			ends := clients.noticesOf("canary.cleared")
			if stands && len(ends) > 0 || !stands && (len(ends) != 1 || !strings.Contains(ends[0].Text, c.want)) {
				t.Errorf("notices: %+v, want %q", ends, c.want)
			}
		})
	}
}

func TestCancellingAHeldRunOverrulesNothing(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "the canary keeps the release", func(t *testing.T) {
		_, f := heldCluster(t)
		f.Unstage()
		rest(30 * time.Minute)
		wantAlarm(t, f.At("m1"), "on m2", false)
	})
}
