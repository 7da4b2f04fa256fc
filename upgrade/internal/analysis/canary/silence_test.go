package canary_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func shortMinHealthy(c *upgrade.Config) { c.MinHealthy = 3 * time.Second }

func TestSilenceIsNotAPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const s = time.Second
	for name, c := range map[string]struct {
		edit    func(*upgrade.Config)
		quiet   time.Duration       // before the upgrade
		returns func(*process) bool // the clients, 30 s after its start
		want    string
		trial   time.Duration
	}{
		"nobody returns":          {want: tracking.VerdictNotJudged, trial: 60 * s},
		"with MinHealthy":         {edit: shortMinHealthy, want: tracking.VerdictNotJudged, trial: 60 * s},
		"after a silence of 50 s": {quiet: 50 * s, want: tracking.VerdictNotJudged, trial: 60 * s},
		"with ConfirmTimeout": {
			edit: func(c *upgrade.Config) { c.ConfirmTimeout = 40 * s }, want: tracking.VerdictNotJudged, trial: 32 * s,
		},
		"they return, and are served": {edit: shortMinHealthy, returns: never, want: tracking.VerdictPassed, trial: 35 * s},
		"they return, and fail": {
			edit: shortMinHealthy, returns: (*process).isNew, want: tracking.VerdictFailed, trial: 45 * s,
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, never)
			f := clients.cluster(c.edit, "m1")
			clients.set(nil)
			rest(c.quiet)
			f.Start("m1", upgrade.StartOptions{})
			rest(30 * s)
			if e := status(t, f.At("m1")).Analysis.Evidence; !strings.Contains(e.Text, "is waiting for client requests") {
				t.Errorf("while it waits: %+v", e)
			}
			clients.set(c.returns)
			r := f.Ends()
			end := "member.accepted"
			if c.want == tracking.VerdictFailed {
				end = "member.put-back"
			}
			if got, e := trialOf(t, r, "m1", end), r.Analyzed().Evidence; (got-c.trial).Abs() > 6*s || e.Verdict != c.want {
				t.Errorf("after %v: %+v; want %s after %v", got, e, c.want, c.trial)
			}
		})
	}
}

func TestTotalFailureProlongsAShortMinHealthy(t *testing.T) {
	inBubble(t, "in a fleet", func(t *testing.T) {
		c := newClients(t, (*process).isNew)
		f := enginetest.NewServers(t, func(id string, config *upgrade.Config) {
			c.attach(id, config)
			shortMinHealthy(config)
		}, "a", "b", "c")
		rest(time.Minute)
		f.Begin("a", newVersion)
		if f.Ends(tracking.Failed); f.Restarts() != "b" {
			t.Errorf("restarts: %s", f.Restarts())
		}
	})
}
