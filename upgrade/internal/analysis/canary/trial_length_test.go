package canary_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func TestLengthOfTrials(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const s = time.Second
	three := []string{"m1", "m2", "m3"}
	tests := map[string]struct {
		members   []string
		noTraffic bool
		startedBy string
		edit      func(*upgrade.Config)

		wantTrials   map[string]time.Duration // by member, give or take 2 s
		wantEvidence string                   // the member that provides it
		wantVerdict  string
	}{
		"by default": {
			members:      three,
			wantTrials:   map[string]time.Duration{"m2": 60 * s, "m3": 10 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictPassed,
		},
		"without traffic": {
			members:      three,
			noTraffic:    true,
			wantTrials:   map[string]time.Duration{"m2": 10 * s, "m3": 10 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictNotJudged,
		},
		"without other members": {
			members:      []string{"m1"},
			startedBy:    decide.ByPolicy,
			wantTrials:   map[string]time.Duration{"m1": 10 * s},
			wantEvidence: "m1",
			wantVerdict:  tracking.VerdictPassed,
		},
		"in an automatic run": {
			members:      three,
			startedBy:    decide.ByPolicy,
			wantTrials:   map[string]time.Duration{"m2": 600 * s, "m3": 10 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictPassed,
		},
		"with MinHealthy": {
			members:      three,
			edit:         func(config *upgrade.Config) { config.MinHealthy = 3 * s },
			wantTrials:   map[string]time.Duration{"m2": 3 * s, "m3": 3 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictPassed,
		},
		"with that, automatic": {
			members:      three,
			startedBy:    decide.ByPolicy,
			edit:         func(config *upgrade.Config) { config.MinHealthy = 3 * s },
			wantTrials:   map[string]time.Duration{"m2": 600 * s, "m3": 3 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictPassed,
		},
		"with ConfirmTimeout": {
			members:      three,
			edit:         func(config *upgrade.Config) { config.ConfirmTimeout = 40 * s },
			wantTrials:   map[string]time.Duration{"m2": 32 * s, "m3": 10 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictPassed,
		},
		"with a hand-over limit": {
			members:      three,
			edit:         func(config *upgrade.Config) { config.Restart.ConfirmTimeout = 30 * s },
			wantTrials:   map[string]time.Duration{"m2": 24 * s, "m3": 10 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictPassed,
		},
		"with MemberTimeout": {
			members: three,
			edit: func(config *upgrade.Config) {
				config.MemberTimeout = 50 * s
				config.ConfirmTimeout = time.Hour
			},
			wantTrials:   map[string]time.Duration{"m2": 39 * s, "m3": 10 * s},
			wantEvidence: "m2",
			wantVerdict:  tracking.VerdictPassed,
		},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, never)
			if tc.noTraffic {
				clients.leave()
			}
			servers := clients.cluster(tc.edit, tc.members...)

			servers.Start("m1", upgrade.StartOptions{By: tc.startedBy})
			run := servers.Ends()

			wantFinished(t, run)
			for member, want := range tc.wantTrials {
				got := trialOf(t, run, member, "member.accepted")
				if (got - want).Abs() > 2*s {
					t.Errorf("the trial of %s took %v, want %v", member, got, want)
				}
			}
			evidence := run.Analyzed().Evidence
			if evidence == nil || evidence.Member != tc.wantEvidence || evidence.Verdict != tc.wantVerdict {
				t.Errorf("evidence: %+v, want the verdict %s from %s", evidence, tc.wantVerdict, tc.wantEvidence)
			}
		})
	}
}

// A MinHealthy above the default does not shorten the canary's trial, which therefore finds a late fault.
func TestMinHealthyOfALoadBalancerKeepsTheCanary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, waves := range map[string]string{"one at a time": "", "in waves": "1,100%"} {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, onNewVersionAfter(40*time.Second))
			fleet := enginetest.NewServers(t, func(id string, config *upgrade.Config) {
				clients.attach(id, config)
				config.MinHealthy = 15 * time.Second
				config.Rollout.Waves = waves
			}, "a", "b", "c")
			rest(time.Minute)

			fleet.Begin("a", newVersion)
			rest(2 * time.Minute)

			if restarts := fleet.Restarts(); restarts != "b" {
				t.Errorf("restarts: %s, want only the canary", restarts)
			}
		})
	}
}

// The canary of an automatic run is on trial for longer than the time that it had to become ready.
func TestProlongedTrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	inBubble(t, "survives a short time without readiness", func(t *testing.T) {
		brieflyNotReady := func(config *upgrade.Config) {
			born := time.Now()
			config.Ready = func(context.Context) error {
				age := time.Since(born)
				inGap := 300*time.Second < age && age < 340*time.Second
				if config.Started.UpgradedFrom != "" && inGap {
					return errBroken
				}
				return nil
			}
		}
		servers := newClients(t, never).cluster(brieflyNotReady, "m1", "m2", "m3")

		servers.Start("m1", upgrade.StartOptions{By: decide.ByPolicy})

		wantFinished(t, servers.Ends())
	})

	inBubble(t, "counts every crash", func(t *testing.T) {
		servers := newClients(t, never).cluster(nil, "m1", "m2", "m3")
		servers.Start("m1", upgrade.StartOptions{By: decide.ByPolicy})

		for range 3 {
			rest(90 * time.Second)
			servers.At("m2").Dies()
		}

		const want = "exited 3 times in its trial"
		if got := servers.Ends().FinalState; !strings.Contains(got, want) {
			t.Errorf("the run has ended with %q, want %q", got, want)
		}
	})

	inBubble(t, "shows its evidence", func(t *testing.T) {
		servers := newClients(t, never).cluster(nil, "m1", "m2", "m3")
		servers.Start("m1", upgrade.StartOptions{})

		// A watch shows only the first message of a wait, so that one must name the analysis.
		rest(4 * time.Second)
		first := statusOf(t, servers.At("m3")).Waiting
		if first == nil || !strings.Contains(first.Message, "canary analysis") {
			t.Errorf("waiting: %+v, want a message about the canary analysis", first)
		}

		// After 30 s, the figures have been refreshed.
		rest(26 * time.Second)
		status := statusOf(t, servers.At("m3"))
		evidence := status.Analysis.Evidence
		if evidence.Verdict != tracking.VerdictPending || evidence.After.Requests < 400 {
			t.Errorf("evidence: %+v, want it pending, with at least 400 requests", evidence)
		}
		if status.Waiting.Reason != reasons.Soaking {
			t.Errorf("waiting: %+v, want the reason %s", status.Waiting, reasons.Soaking)
		}
	})
}

func TestFirstErrorsAreNoPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := newClients(t, oneInTen).cluster(nil, "m1")
		servers.Start("m1", upgrade.StartOptions{})

		for range 10 {
			rest(time.Second)
			got := servers.At("m1").Snapshot().Analysis
			if got != nil && got.Verdict == tracking.VerdictPassed {
				t.Fatalf("analysis: %+v, want any other verdict", got)
			}
		}
	})
}
