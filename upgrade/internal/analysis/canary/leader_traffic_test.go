package canary_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// In these clusters only the leader accepts requests, as with writes to a raft store.
func TestChangeOfLeaderIsNoRegression(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := map[string]struct {
		ledBefore  cluster.MemberID
		noTransfer bool
	}{
		"the leader transfers leadership": {},
		"the leader restarts as leader":   {noTransfer: true},
		"the canary has led a minute ago": {ledBefore: "m2"},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, nil)
			servers := clients.cluster(nil, "m1", "m2", "m3")
			clients.fail(func(p *process) bool { return p.member != servers.Leader() })
			if tc.ledBefore != "" {
				servers.Sim.Lead(tc.ledBefore)
				rest(10 * time.Minute)
				servers.Sim.Lead("m1")
			}
			if tc.noTransfer {
				servers.Fixed = true
				servers.Sim.RefuseTransfers(errors.ErrUnsupported)
			}
			rest(time.Minute)

			servers.Start("m1", upgrade.StartOptions{})
			rest(5 * time.Minute)

			wantVersions(t, servers, allMembers)
			if got := clients.alarms(); len(got) > 0 {
				t.Errorf("alarms: %+v, want none", got)
			}
			const want = "led the cluster"
			if got := servers.At("m1").Snapshot().Analysis; got == nil || !strings.Contains(got.Text, want) {
				t.Errorf("analysis of the former leader: %+v, want the text %q", got, want)
			}
		})
	}
}

func TestEvidencePrefersAMemberWithTraffic(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "the canary had none", func(t *testing.T) {
		clients := newClients(t, nil)
		servers := clients.cluster(nil, "m1", "m2", "m3")

		// The clients arrive after the canary m2 has restarted.
		servers.Start("m1", upgrade.StartOptions{})
		rest(2 * time.Second)
		clients.fail(never)
		servers.Ends()
		rest(5 * time.Second)

		got := statusOf(t, servers.At("m1")).Analysis.Evidence
		if got.Member != "m3" || got.Verdict != tracking.VerdictPassed || len(got.After.Series) == 0 {
			t.Errorf("evidence: %+v, want the verdict passed from m3, with a series", got)
		}
	})
}
