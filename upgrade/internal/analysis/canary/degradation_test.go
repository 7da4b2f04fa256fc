package canary_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// heldCluster returns a cluster whose canary m2 is degraded.
func heldCluster(t *testing.T) (*clientPool, *enginetest.Cluster) {
	clients := newClients(t, oneInTen)
	servers := clients.cluster(shortTimeout, "m1", "m2", "m3")
	servers.Start("m1", upgrade.StartOptions{})
	rest(time.Minute)
	wantRunHeld(t, servers.At("m3"), "% of its requests, up from 0.0%")
	return clients, servers
}

// shortTimeout is for tests that outwait MemberTimeout.
func shortTimeout(config *upgrade.Config) { config.MemberTimeout = 10 * time.Minute }

func TestDegradationHoldsTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	inBubble(t, "until an operator resumes", func(t *testing.T) {
		clients, servers := heldCluster(t)

		// The run waits for longer than any timeout, and sends one notice.
		rest(12 * time.Minute)
		wantVersions(t, servers, onlyTheCanary)
		if got := clients.alarms(); len(got) != 1 || got[0].Analysis.After.Failed == 0 {
			t.Errorf("notices: %+v, want one that counts the failed requests", got)
		}

		// An operator overrules the alarm, which does not return.
		servers.Must(servers.At("m3").Resume(t.Context(), api.PauseOptions{}))
		servers.Ends()
		wantVersions(t, servers, allMembers)
		rest(11 * time.Minute)
		wantNoAlarm(t, servers.At("m1"))
	})

	inBubble(t, "until it clears", func(t *testing.T) {
		clients, servers := heldCluster(t)

		clients.fail(never)
		servers.Ends()

		wantVersions(t, servers, allMembers)
		wantNoAlarm(t, servers.At("m1"))
	})

	inBubble(t, "and an operator's pause outlasts it", func(t *testing.T) {
		clients, servers := heldCluster(t)

		servers.Must(servers.At("m1").Pause(t.Context(), api.PauseOptions{By: "jane"}))
		clients.fail(never)
		rest(5 * time.Minute)

		wantNoAlarm(t, servers.At("m1"))
		wantVersions(t, servers, onlyTheCanary)
	})

	inBubble(t, "and the end of that pause does not overrule it", func(t *testing.T) {
		_, servers := heldCluster(t)

		servers.Must(servers.At("m1").Pause(t.Context(), api.PauseOptions{By: "jane"}))
		servers.Must(servers.At("m1").Resume(t.Context(), api.PauseOptions{By: "john"}))
		rest(time.Minute)

		wantRunHeld(t, servers.At("m1"), "on m2")
		wantVersions(t, servers, onlyTheCanary)
	})

	inBubble(t, "also after a restart of the canary", func(t *testing.T) {
		clients, servers := heldCluster(t)
		leak := func(p *process) bool { return p.age() > 5*time.Minute && oneInTen(p) }

		clients.fail(leak)
		servers.At("m2").Dies()
		rest(15 * time.Minute)

		wantVersions(t, servers, onlyTheCanary)
	})

	inBubble(t, "and can be rolled back", func(t *testing.T) {
		_, servers := heldCluster(t)

		_, err := servers.At("m1").Rollback(t.Context(), api.RollbackOptions{Now: true})
		servers.Must(err)
		rest(2 * time.Minute)

		wantVersions(t, servers, noMember)
	})

	inBubble(t, "also if the canary is evicted", func(t *testing.T) {
		fleet := newClients(t, oneInTen).fleet("a", "b", "c", "d")
		fleet.Begin("a", newVersion)
		rest(90 * time.Second)

		fleet.Terminate("b")
		rest(15 * time.Minute)

		wantRunHeld(t, fleet.At("a"), "on b")
	})
}

func TestAlarmNeedsAQuarterOfTheMembers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		clients := newClients(t, never)
		fleet := clients.fleet("a", "b", "c", "d", "e")
		fleet.Upgrade("a", newVersion)
		degrade := func(members ...string) {
			clients.fail(func(p *process) bool { return slices.Contains(members, p.member) && oneInTen(p) })
			rest(2 * time.Minute)
		}

		// One member of five is only reported.
		degrade("c")
		wantNoAlarm(t, fleet.At("a"))
		if got := statusOf(t, fleet.At("a")).Analysis; len(got.Degraded) != 1 || got.Evidence.Member != "c" {
			t.Errorf("analysis: %+v, want only c to be degraded", got)
		}

		// Two raise the alarm.
		degrade("c", "d")
		wantAlarm(t, fleet.At("e"), "2 of 5 judged members")

		// Its text follows the count.
		degrade("a", "b", "c", "d")
		wantAlarm(t, fleet.At("e"), "4 of 5 judged members")
	})
}

// A binary that fails while it is observed raises the alarm, and is not rolled back.
func TestTroubleAfterTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := map[string]struct {
		bakeTime   time.Duration
		unstage    bool
		failsAfter time.Duration
		wantAlarms int
	}{
		"soon":             {failsAfter: 5 * time.Minute, wantAlarms: 1},
		"after an unstage": {unstage: true, failsAfter: 5 * time.Minute, wantAlarms: 1},
		"late":             {failsAfter: 11 * time.Minute, wantAlarms: 0},
		"in the bake time": {bakeTime: time.Hour, failsAfter: 40 * time.Minute, wantAlarms: 1},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, never)
			servers := clients.cluster(nil, "m1")
			servers.Start("m1", upgrade.StartOptions{BakeTime: tc.bakeTime})
			servers.Ends()
			if tc.unstage {
				servers.Unstage()
			}

			rest(tc.failsAfter)
			clients.fail(onNewVersion)
			rest(time.Minute)

			wantVersions(t, servers, "m1 1.1.0")
			if got := len(clients.alarms()); got != tc.wantAlarms {
				t.Fatalf("%d alarms, want %d", got, tc.wantAlarms)
			}

			// A commit ends the alarm and the analysis.
			servers.Must(servers.At("m1").Commit(t.Context(), api.CommitOptions{}))
			rest(5 * time.Second)
			wantNoAlarm(t, servers.At("m1"))
			if got := servers.At("m1").Journal().Analysis.Baseline; got != nil {
				t.Errorf("the journal has the baseline %s, want none", got)
			}
		})
	}
}
