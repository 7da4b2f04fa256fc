package main

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// The Ready hook calls the server's own API, which must not count as a client that was served.
func TestReleaseThatFailsItsFirstClientsRaisesTheAlarm(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	c := newTestCluster(t)
	c.startMembers(c.write("built/"+versionName(0), 0, faults.None))
	c.stage(1, faults.Errors)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--watch")
	if got := c.status().Analysis.Evidence.Verdict; got != tracking.VerdictNotJudged {
		t.Fatalf("the verdict is %s, want %s", got, tracking.VerdictNotJudged)
	}

	c.startClients()
	c.await("the alarm is raised", func() bool { return len(c.status().Alarms) > 0 })
	if alarm := c.status().Analysis.Alarm; !strings.Contains(alarm, "as have all other members") {
		t.Errorf("the alarm is %q", alarm)
	}
}
