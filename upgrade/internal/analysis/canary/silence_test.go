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

func shortMinHealthy(config *upgrade.Config) { config.MinHealthy = 3 * time.Second }

// The clients leave before the upgrade, and the trial waits for them.
func TestSilenceIsNotAPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const s = time.Second
	const accepted, rolledBack = "member.accepted", "member.put-back"

	tests := map[string]struct {
		edit       func(*upgrade.Config)
		quietFor   time.Duration       // before the upgrade
		failsLater func(*process) bool // for clients that return 30 s after its start; nil if none do

		wantVerdict string
		wantEnd     string        // the line that ends the trial
		wantTrial   time.Duration // give or take 6 s
	}{
		"nobody returns": {
			wantVerdict: tracking.VerdictNotJudged,
			wantEnd:     accepted,
			wantTrial:   60 * s,
		},
		"with MinHealthy": {
			edit:        shortMinHealthy,
			wantVerdict: tracking.VerdictNotJudged,
			wantEnd:     accepted,
			wantTrial:   60 * s,
		},
		"after a silence of 50 s": {
			quietFor:    50 * s,
			wantVerdict: tracking.VerdictNotJudged,
			wantEnd:     accepted,
			wantTrial:   60 * s,
		},
		"with ConfirmTimeout": {
			edit:        func(config *upgrade.Config) { config.ConfirmTimeout = 40 * s },
			wantVerdict: tracking.VerdictNotJudged,
			wantEnd:     accepted,
			wantTrial:   32 * s,
		},
		"they return, and are served": {
			edit:        shortMinHealthy,
			failsLater:  never,
			wantVerdict: tracking.VerdictPassed,
			wantEnd:     accepted,
			wantTrial:   35 * s,
		},
		"they return, and fail": {
			edit:        shortMinHealthy,
			failsLater:  onNewVersion,
			wantVerdict: tracking.VerdictFailed,
			wantEnd:     rolledBack,
			wantTrial:   45 * s,
		},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, never)
			servers := clients.cluster(tc.edit, "m1")
			clients.leave()
			rest(tc.quietFor)

			// The status says what the trial is waiting for.
			servers.Start("m1", upgrade.StartOptions{})
			rest(30 * s)
			const waiting = "is waiting for client requests"
			if got := statusOf(t, servers.At("m1")).Analysis.Evidence; !strings.Contains(got.Text, waiting) {
				t.Errorf("evidence after 30 s: %+v, want the text %q", got, waiting)
			}

			clients.fail(tc.failsLater)
			run := servers.Ends()

			if got := trialOf(t, run, "m1", tc.wantEnd); (got - tc.wantTrial).Abs() > 6*s {
				t.Errorf("the trial took %v, want %v", got, tc.wantTrial)
			}
			if got := run.Analyzed().Evidence; got.Verdict != tc.wantVerdict {
				t.Errorf("evidence: %+v, want the verdict %s", got, tc.wantVerdict)
			}
		})
	}
}

func TestTotalFailureProlongsAShortMinHealthy(t *testing.T) {
	inBubble(t, "in a fleet", func(t *testing.T) {
		clients := newClients(t, onNewVersion)
		fleet := enginetest.NewServers(t, func(id string, config *upgrade.Config) {
			clients.attach(id, config)
			shortMinHealthy(config)
		}, "a", "b", "c")
		rest(time.Minute)

		fleet.Begin("a", newVersion)
		fleet.Ends(tracking.Failed)

		if got := fleet.Restarts(); got != "b" {
			t.Errorf("restarts: %s, want only the canary", got)
		}
	})
}
