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
	redeploy := func(c *Replicated, version string, meanwhile func(*Replicated)) {
		transferred(c)
		c.After(3 * time.Second)
		c.Unstage()
		c.AwaitRemoved()
		meanwhile(c)
		Stage(c.T, c.At("m1"), version)
		_, err := c.At("m1").Start(c.Ctx, upgrade.StartOptions{})
		c.Must(err)
	}
	nothing := func(*Replicated) {}
	for name, tc := range map[string]struct {
		version   string
		meanwhile func(*Replicated)
	}{
		"the same release":            {"1.1.0", nothing},
		"under another leader":        {"1.1.0", func(c *Replicated) { c.Sim.Lead("m3") }},
		"the old voter has restarted": {"1.1.0", func(c *Replicated) { c.At("m1").Kill(ErrKilled); c.Rest() }},
		"the next release":            {"1.2.0", nothing},
	} {
		quick := func(c *upgrade.Config) { c.MinHealthy = 5 * time.Second }
		play(t, name+" fails", App{Request: failsIfNew, Edit: quick}, func(t *testing.T, c *Replicated) {
			redeploy(c, tc.version, tc.meanwhile)
			c.WantEnd(reasons.LeaderFailed, "", AllOld)
		})
		play(t, name+" is good", App{Request: succeeds}, func(t *testing.T, c *Replicated) {
			redeploy(c, tc.version, tc.meanwhile)
			c.WantEnd("", "", "m1 "+tc.version+", m2 "+tc.version+", m3 "+tc.version)
			if c.TranscriptHas("leader.accepted", "was judged as the leader"); alarms(c) > 0 {
				t.Errorf("transcript:\n%s", c.Machines["m1"].Transcript())
			}
		})
	}
}
