package canary_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// quietCluster returns a cluster whose clients have left two minutes ago.
func quietCluster(t *testing.T, ids ...string) (*clientPool, *enginetest.Cluster) {
	clients := newClients(t, never)
	servers := clients.cluster(nil, ids...)
	clients.leave()
	rest(2 * time.Minute)
	return clients, servers
}

func TestClientsThatHaveLeftAreNotAwaited(t *testing.T) {
	inBubble(t, "three members", func(t *testing.T) {
		_, servers := quietCluster(t, "m1", "m2", "m3")

		servers.Start("m1", upgrade.StartOptions{})
		run := servers.Ends()

		wantFinished(t, run)
		if took := time.Since(run.Started); took > time.Minute {
			t.Errorf("the run took %v, want at most a minute", took)
		}
	})
}

// A trial that waits for clients does not delay the next run, once its own is cancelled.
func TestHotFixAfterCancel(t *testing.T) {
	inBubble(t, "of a quiet trial", func(t *testing.T) {
		clients := newClients(t, never)
		servers := clients.cluster(nil, "m1")
		clients.leave()
		servers.Start("m1", upgrade.StartOptions{})
		rest(12 * time.Second)
		servers.Must(servers.At("m1").Unstage(t.Context(), api.UnstageOptions{}))
		servers.AwaitRemoved()

		began := time.Now()
		servers.MustUpgrade("1.2.0")

		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("the fix took %v, want at most 30 s:\n%s", took, servers.Machines["m1"].Transcript())
		}
	})
}

// The release is accepted while the clients are away. They return, and it fails all their requests.
func TestTotalFailureOfAnUnjudgedBinary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	pausedAfterCanary := func(t *testing.T) (*clientPool, *enginetest.Cluster) {
		clients, servers := quietCluster(t, "m1", "m2", "m3")
		servers.Start("m1", upgrade.StartOptions{PauseAfter: 1})
		rest(time.Minute)
		wantVersions(t, servers, onlyTheCanary)
		return clients, servers
	}

	inBubble(t, "during the run", func(t *testing.T) {
		clients, servers := pausedAfterCanary(t)

		clients.fail(onNewVersion)
		rest(3 * time.Minute)

		wantVersions(t, servers, noMember)
	})

	inBubble(t, "not at the cost of the quorum", func(t *testing.T) {
		clients, servers := pausedAfterCanary(t)

		// Only m3 stays down for five minutes.
		servers.SetDowntime(5 * time.Minute)
		servers.At("m3").Dies()
		rest(time.Second)
		servers.SetDowntime(time.Second)

		// The canary waits with its rollback until m3 has returned.
		clients.fail(onNewVersion)
		rest(3 * time.Minute)
		wantVersions(t, servers, onlyTheCanary)
		rest(5 * time.Minute)
		wantVersions(t, servers, noMember)
	})

	inBubble(t, "not once it has served them", func(t *testing.T) {
		clients, servers := pausedAfterCanary(t)
		clients.fail(never)
		rest(10 * time.Second)

		clients.fail(onNewVersion)
		rest(3 * time.Minute)

		wantVersions(t, servers, onlyTheCanary)
		wantAlarm(t, servers.At("m1"), "on m2")
	})

	afterTheRun := map[string]struct {
		bakeTime     time.Duration
		wantVersions string
	}{
		"in a bake time": {bakeTime: time.Hour, wantVersions: "m1 1.0.0"},
		"later":          {bakeTime: 0, wantVersions: "m1 1.1.0"},
	}
	for name, tc := range afterTheRun {
		inBubble(t, name, func(t *testing.T) {
			clients, servers := quietCluster(t, "m1")
			servers.Start("m1", upgrade.StartOptions{BakeTime: tc.bakeTime})
			servers.Ends()
			rest(time.Minute)

			clients.fail(onNewVersion)
			rest(3 * time.Minute)

			wantVersions(t, servers, tc.wantVersions)
			if len(clients.alarms()) == 0 {
				t.Error("no notice of an alarm, want one")
			}
		})
	}
}
