package successor_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A run is cancelled under the upgraded leader, so in the next run no old leader can send its traffic.
func TestBaselineOutlastsACancelledRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	nothing := func(*Replicated) {}
	tests := map[string]struct {
		meanwhile    func(*Replicated) // between the two runs
		version      string            // of the second run
		wantUpgraded string
	}{
		"the same release": {
			meanwhile:    nothing,
			version:      "1.1.0",
			wantUpgraded: AllNew,
		},
		"under another leader": {
			meanwhile:    func(c *Replicated) { c.Sim.Lead("m3") },
			version:      "1.1.0",
			wantUpgraded: AllNew,
		},
		"the old voter has restarted": {
			meanwhile: func(c *Replicated) {
				c.At("m1").Kill(ErrKilled)
				c.Rest()
			},
			version:      "1.1.0",
			wantUpgraded: AllNew,
		},
		"the next release": {
			meanwhile:    nothing,
			version:      "1.2.0",
			wantUpgraded: "m1 1.2.0, m2 1.2.0, m3 1.2.0",
		},
	}
	for name, tc := range tests {
		cancelAndRedeploy := func(c *Replicated) {
			awaitTransfer(c)
			c.After(3 * time.Second)
			c.Unstage()
			c.AwaitRemoved()

			tc.meanwhile(c)

			Stage(c.T, c.At("m1"), tc.version)
			_, err := c.At("m1").Start(c.Ctx, upgrade.StartOptions{})
			c.Must(err)
		}

		failing := App{Request: failsIfNew, Edit: minHealthy(5 * time.Second)}
		play(t, name+" fails", failing, func(t *testing.T, c *Replicated) {
			cancelAndRedeploy(c)

			c.WantEnd(reasons.LeaderFailed, "", AllOld)
		})

		play(t, name+" is good", App{Request: succeeds}, func(t *testing.T, c *Replicated) {
			cancelAndRedeploy(c)

			c.WantEnd("", "", tc.wantUpgraded)
			c.TranscriptHas("leader.accepted", "was judged as the leader")
			wantLines(c, lineAlarm, 0)
		})
	}
}
