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
	for name, c := range map[string]struct {
		ledBefore  cluster.MemberID
		noTransfer bool
	}{
		"the leader transfers leadership": {},
		"the leader restarts as leader":   {noTransfer: true},
		"the canary has led a minute ago": {ledBefore: "m2"},
	} {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, nil)
			f := clients.cluster(nil, "m1", "m2", "m3")
			clients.set(func(p *process) bool { return p.member != f.Leader() })
			if c.ledBefore != "" {
				f.Sim.Lead(c.ledBefore)
				rest(10 * time.Minute)
				f.Sim.Lead("m1")
			}
			f.Fixed = c.noTransfer
			if f.Fixed {
				f.Sim.RefuseTransfers(errors.ErrUnsupported)
			}
			rest(time.Minute)
			f.Start("m1", upgrade.StartOptions{})
			rest(5 * time.Minute)
			wantVersions(t, f, allMembers)
			if alarms := clients.alarms(); len(alarms) > 0 {
				t.Errorf("alarms: %+v", alarms)
			}
			if a := f.At("m1").Snapshot().Analysis; a == nil || !strings.Contains(a.Text, "led the cluster") {
				t.Errorf("analysis of the former leader: %+v", a)
			}
		})
	}
}

func TestEvidencePrefersAMemberWithTraffic(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inBubble(t, "the canary had none", func(t *testing.T) {
		clients := newClients(t, nil)
		f := clients.cluster(nil, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{})
		rest(2 * time.Second)
		clients.set(never)
		f.Ends()
		rest(5 * time.Second)
		e := status(t, f.At("m1")).Analysis.Evidence
		if e.Member != "m3" || e.Verdict != tracking.VerdictPassed || len(e.After.Series) == 0 {
			t.Errorf("evidence: %+v", e)
		}
	})
}
