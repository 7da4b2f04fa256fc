package canary_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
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
		drainCalls := make(chan string, 10)
		slowDrain := func(context.Context) (undo func(), err error) {
			time.Sleep(25 * time.Second)
			drainCalls <- "drain"
			return func() { drainCalls <- "undo" }, nil
		}
		clients := newClients(t, onNewVersionAfter(4*time.Second))
		servers := clients.cluster(func(config *upgrade.Config) {
			shortTimeout(config)
			shortMinHealthy(config)
			if config.Cluster.Self() == "m3" {
				config.Drain = slowDrain
			}
		}, "m1", "m2", "m3")

		// The second member undoes its drain, and waits.
		servers.Start("m1", upgrade.StartOptions{})
		rest(12 * time.Minute) // longer than any timeout
		wantVersions(t, servers, onlyTheCanary)
		wantRunHeld(t, servers.At("m1"), "on m2")
		if len(drainCalls) != 2 {
			t.Errorf("%d calls of Drain and its undo, want one of each", len(drainCalls))
		}

		// The run continues once the canary has recovered.
		clients.fail(never)
		servers.Ends()
		wantVersions(t, servers, allMembers)
	})
}

// alarmedFleet returns a fleet whose release has failed every request since its run ended.
func alarmedFleet(t *testing.T) (*clientPool, *enginetest.Servers) {
	clients := newClients(t, never)
	fleet := clients.fleet("a", "b", "c")
	fleet.Upgrade("a", newVersion)
	rest(time.Minute)

	clients.fail(onNewVersion)
	rest(time.Minute)
	wantAlarm(t, fleet.At("a"), "3 of 3")
	return clients, fleet
}

// replaceMachines replaces each of the members old by one with the old version, whose ID has "2" appended.
func replaceMachines(fleet *enginetest.Servers, old ...string) {
	for _, id := range old {
		fleet.Add(id+"2", oldVersion)
		rest(2 * time.Minute)
		fleet.Terminate(id)
	}
	rest(30 * time.Minute)
}

// checkWarnsOfAlarm reports whether the preflight checks on p warn of an alarm.
func checkWarnsOfAlarm(t *testing.T, p *enginetest.Proc) bool {
	t.Helper()
	report, err := p.Check(t.Context(), api.CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(report.Checks, func(check api.Check) bool {
		return check.ID == api.CheckAlarm && check.Result == api.Fail && check.Severity == api.Warning
	})
}

// wantAlarmStands fails the test unless p still reports the alarm, and no notice has cleared it.
func wantAlarmStands(t *testing.T, clients *clientPool, p *enginetest.Proc) {
	t.Helper()
	status := statusOf(t, p)
	if got := situation.Of(&status, status.ObservedAt).State; got != situation.StateAlarm {
		t.Errorf("state = %s, want %s; analysis: %+v", got, situation.StateAlarm, status.Analysis)
	}
	if !checkWarnsOfAlarm(t, p) {
		t.Error("the checks do not warn of the alarm, want a warning")
	}
	if got := clients.noticesOf("canary.cleared"); len(got) > 0 {
		t.Errorf("notices of its end: %+v, want none", got)
	}
}

// wantAlarmEnded fails the test unless p reports no alarm, and one notice with text has cleared it.
func wantAlarmEnded(t *testing.T, clients *clientPool, p *enginetest.Proc, text string) {
	t.Helper()
	status := statusOf(t, p)
	if got := situation.Of(&status, status.ObservedAt).State; got == situation.StateAlarm {
		t.Errorf("state = %s, want another; analysis: %+v", got, status.Analysis)
	}
	if checkWarnsOfAlarm(t, p) {
		t.Error("the checks warn of the alarm, want no warning")
	}
	if got := clients.noticesOf("canary.cleared"); len(got) != 1 || !strings.Contains(got[0].Text, text) {
		t.Errorf("notices of its end: %+v, want one with %q", got, text)
	}
}

// Only a recovery or an operator's decision ends an alarm.
func TestEndOfAnAlarm(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const aWhile = 15 * time.Minute

	inBubble(t, "the members recover", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		clients.fail(never)
		rest(aWhile)

		wantAlarmEnded(t, clients, fleet.At("c"), "1.1.0 has recovered")
	})

	inBubble(t, "the clients give up", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		clients.leave()
		rest(aWhile)

		wantAlarmStands(t, clients, fleet.At("c"))
	})

	inBubble(t, "they give up, and the members restart", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		clients.leave()
		for _, id := range []string{"a", "b", "c"} {
			fleet.At(id).Dies()
			rest(time.Minute)
		}
		rest(aWhile)

		wantAlarmStands(t, clients, fleet.At("c"))
	})

	inBubble(t, "an operator restarts the members", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		if _, err := fleet.At("a").Restart(t.Context(), api.RestartOptions{}); err != nil {
			t.Fatal(err)
		}
		fleet.Until(func(run runstate.Run) bool { return run.Restart.Status == tracking.Finished })
		rest(aWhile)

		wantAlarmStands(t, clients, fleet.At("c"))
	})

	inBubble(t, "the machines are replaced", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		replaceMachines(fleet, "a", "b", "c")
		rest(aWhile)

		wantAlarmStands(t, clients, fleet.At("a2"))
	})

	inBubble(t, "two are replaced, and one recovers", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		replaceMachines(fleet, "a", "b")
		clients.fail(never)
		rest(aWhile)

		wantAlarmStands(t, clients, fleet.At("a2"))
	})

	inBubble(t, "they are replaced, and an operator resumes", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)
		replaceMachines(fleet, "a", "b", "c")

		// The status advises that command.
		status := statusOf(t, fleet.At("a2"))
		advice := situation.Of(&status, status.ObservedAt).Next
		isResume := func(step situation.Step) bool { return slices.Equal(step.Command, []string{"resume"}) }
		if !slices.ContainsFunc(advice, isResume) {
			t.Errorf("next steps: %+v, want resume among them", advice)
		}

		if err := fleet.At("a2").Resume(t.Context(), api.PauseOptions{By: "jane"}); err != nil {
			t.Fatal(err)
		}
		rest(aWhile)

		wantAlarmEnded(t, clients, fleet.At("a2"), "an operator has overruled it")
	})

	inBubble(t, "an operator commits", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		if err := fleet.At("c").Commit(t.Context(), api.CommitOptions{}); err != nil {
			t.Fatal(err)
		}
		rest(aWhile)

		wantAlarmEnded(t, clients, fleet.At("c"), "1.1.0 was committed")
	})

	inBubble(t, "the next archive is staged", func(t *testing.T) {
		clients, fleet := alarmedFleet(t)

		fleet.Stage("c", "1.2.0")
		rest(aWhile)

		wantAlarmStands(t, clients, fleet.At("c"))
	})
}

func TestCancellingAHeldRunOverrulesNothing(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "the canary keeps the release", func(t *testing.T) {
		_, servers := heldCluster(t)

		servers.Unstage()
		rest(30 * time.Minute)

		wantAlarm(t, servers.At("m1"), "on m2")
	})
}
