package canary_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestTotalFailureStopsAtTheCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := newClients(t, onNewVersion).cluster(nil, "m1", "m2", "m3")

		// The canary rolls back quickly.
		run := servers.UpgradesTo(newVersion)
		wantVersions(t, servers, noMember)
		if run.Reason != reasons.PutBack {
			t.Fatalf("reason = %q, want %q: %s", run.Reason, reasons.PutBack, run.FinalState)
		}
		if took := trialOf(t, run, "m2", "member.put-back"); took > 20*time.Second {
			t.Fatalf("the trial took %v, want at most 20 s", took)
		}

		// Another member still shows the evidence a minute later.
		rest(time.Minute)
		evidence := statusOf(t, servers.At("m3")).Analysis.Evidence
		if evidence.Member != "m2" || evidence.Verdict != tracking.VerdictFailed {
			t.Errorf("evidence: %+v, want the verdict failed from m2", evidence)
		}
		before := evidence.Before
		if before.Requests < 1000 || before.Failed != 0 || len(before.Series) == 0 {
			t.Errorf("traffic before: %+v, want a series with at least 1000 requests, and no failure", before)
		}
		after := evidence.After
		if after.Requests < 250 || after.Failed != after.Requests || len(after.Series) == 0 {
			t.Errorf("traffic after: %+v, want a series with at least 250 requests, all failed", after)
		}

		// So does the end of the run.
		ending, _ := run.Ending()
		if ending.Analysis == nil || ending.Analysis.After.Failed != after.Failed {
			t.Errorf("evidence at the end of the run: %+v, want %d failed requests", ending.Analysis, after.Failed)
		}
	})
}

func TestNoWayBackWinsOverTotalFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forbidRollback := func(config *upgrade.Config) {
			if config.Started.UpgradedFrom == "" {
				return
			}
			if err := config.Started.NoWayBack(t.Context()); err != nil {
				t.Error(err)
			}
		}
		servers := newClients(t, onNewVersion).cluster(forbidRollback, "m1", "m2", "m3")

		servers.Start("m1", upgrade.StartOptions{})
		rest(2 * time.Minute)

		wantVersions(t, servers, onlyTheCanary)
		wantRunHeld(t, servers.At("m1"), "has not served any request successfully")
	})
}

// In each case the new binary fails every request for a while, and has to stay.
func TestFailuresThatCauseNoRollback(t *testing.T) {
	tiertest.Slow(t)
	firstMinute := func(p *process) bool { return p.isNew() && p.age() < time.Minute }
	var drainHasBegun atomic.Bool

	tests := map[string]struct {
		fails func(*process) bool
		edit  func(*upgrade.Config)
		skip  []string
	}{
		"a warm-up that Ready declares": {
			fails: firstMinute,
			edit: func(config *upgrade.Config) {
				born := time.Now()
				config.Ready = func(context.Context) error {
					if config.Started.UpgradedFrom != "" && time.Since(born) < time.Minute {
						return errBroken
					}
					return nil
				}
			},
		},
		"a warm-up that StillStarting declares": {
			fails: firstMinute,
			edit:  func(config *upgrade.Config) { time.AfterFunc(5*time.Second, config.Started.StillStarting) },
		},
		"a warm-up that the previous binary had too": {
			fails: func(p *process) bool {
				if p.isNew() {
					return p.age() < 30*time.Second
				}
				return p.age() < 12*time.Second
			},
		},
		"an outage that began before the run": {
			fails: func(p *process) bool { return p.isNew() || p.age() > 50*time.Second },
		},
		"an outage that began in the drain": {
			fails: func(*process) bool { return drainHasBegun.Load() },
			edit: func(config *upgrade.Config) {
				config.Drain = func(context.Context) (func(), error) {
					drainHasBegun.Store(true)
					time.Sleep(4 * time.Second)
					return func() {}, nil
				}
			},
		},
		"an outage that begins later in the trial": {
			fails: onNewVersionAfter(15 * time.Second),
			edit:  func(config *upgrade.Config) { config.MinHealthy = time.Minute },
		},
		"the trial has ended": {
			fails: onNewVersionAfter(5 * time.Second),
			edit:  func(config *upgrade.Config) { config.MinHealthy = time.Second },
		},
		"automatic rollback is off": {
			fails: onNewVersion,
			edit:  func(config *upgrade.Config) { config.StartLimit = -1 },
		},
		"the operator skips it": {
			fails: onNewVersion,
			skip:  []string{"canary-analysis"},
		},
		"the application turns it off": {
			fails: onNewVersion,
			edit:  func(config *upgrade.Config) { config.SkipChecks = []string{"canary-analysis"} },
		},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			servers := newClients(t, tc.fails).cluster(tc.edit, "m1")

			servers.Start("m1", upgrade.StartOptions{Skip: tc.skip})
			run := servers.Ends()
			rest(2 * time.Minute)

			wantVersions(t, servers, "m1 1.1.0")
			wantFinished(t, run)
		})
	}
}

// The restored binary has served for only a moment, and passes on the baseline that it had before.
func TestImmediateRetryIsJudged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := newClients(t, onNewVersion).cluster(nil, "m1")
		servers.UpgradesTo(newVersion)

		_, err := servers.At("m1").Retry(t.Context(), api.RetryOptions{Skip: []string{"failed-before"}})
		servers.Must(err)
		run := servers.Ends()

		if run.RetryOf == "" {
			t.Error("the last run is the first attempt, want the retry")
		}
		if run.Reason != reasons.PutBack {
			t.Errorf("reason = %q, want %q: %s", run.Reason, reasons.PutBack, run.FinalState)
		}
	})
}

func TestCancelledCanaryFinishesItsTrial(t *testing.T) {
	// cancelTrial cancels a run during the canary's trial. That takes effect at once, and the trial ends soon after.
	cancelTrial := func(t *testing.T, servers *enginetest.Cluster) {
		servers.Start("m1", upgrade.StartOptions{})
		rest(5 * time.Second)

		asked := time.Now()
		go servers.At("m1").Unstage(t.Context(), api.UnstageOptions{})
		servers.AwaitRemoved()
		if took := time.Since(asked); took > 5*time.Second {
			t.Errorf("the cancellation took %v, want at most 5 s", took)
		}

		rest(20 * time.Second)
		if servers.At("m2").Guard.OnTrial() {
			t.Error("m2 is still on trial after 20 s, want its trial to have ended")
		}
	}

	inBubble(t, "good", func(t *testing.T) {
		servers := newClients(t, never).cluster(nil, "m1", "m2", "m3")

		cancelTrial(t, servers)

		wantVersions(t, servers, onlyTheCanary)
	})

	inBubble(t, "bad", func(t *testing.T) {
		servers := newClients(t, onNewVersion).cluster(nil, "m1", "m2", "m3")

		cancelTrial(t, servers)

		wantVersions(t, servers, noMember)
		got := statusOf(t, servers.At("m1")).Analysis
		if got == nil || got.Evidence.Verdict != "failed" {
			t.Errorf("analysis: %+v, want the verdict failed", got)
		}
	})
}

// firstStartOn fails every request of the first process of the new version on those members.
func firstStartOn(members ...string) func(*process) bool {
	return func(p *process) bool { return p.isNew() && p.start == 1 && slices.Contains(members, p.member) }
}

func TestAllowanceForUnluckyMembers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := map[string]struct {
		fails        func(*process) bool
		waves        string
		want         tracking.Status
		wantRestarts string // checked if the members go one at a time
	}{
		"one member gets a second turn": {
			fails:        firstStartOn("c"),
			want:         tracking.Finished,
			wantRestarts: "b c d e c a",
		},
		"also in waves": {
			fails: firstStartOn("c"),
			waves: "1,2",
			want:  tracking.Finished,
		},
		"also the leader": {
			fails:        firstStartOn("a"),
			want:         tracking.Finished,
			wantRestarts: "b c d e a a",
		},
		"but no third": {
			fails:        func(p *process) bool { return p.isNew() && p.member == "c" },
			want:         tracking.Failed,
			wantRestarts: "b c d e c",
		},
		"not the canary": {
			fails:        firstStartOn("b"),
			want:         tracking.Failed,
			wantRestarts: "b",
		},
		"not in the first wave": {
			fails: firstStartOn("c"),
			waves: "2",
			want:  tracking.Failed,
		},
		"not two of five": {
			fails:        firstStartOn("c", "d"),
			want:         tracking.Failed,
			wantRestarts: "b c d",
		},
		"not two in one wave": {
			fails: firstStartOn("c", "d"),
			waves: "1,2",
			want:  tracking.Failed,
		},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			fleet := newClients(t, tc.fails).fleet("a", "b", "c", "d", "e")
			fleet.Stage("a", newVersion)

			options := upgrade.StartOptions{Rollout: tracking.Rollout{Waves: tc.waves}}
			if _, err := fleet.At("a").Start(t.Context(), options); err != nil {
				t.Fatal(err)
			}

			run := fleet.Ends(tc.want)
			if got := fleet.Restarts(); tc.wantRestarts != "" && got != tc.wantRestarts {
				t.Errorf("restarts: %s, want %s\n%v", got, tc.wantRestarts, run.Log)
			}
			if tc.want == tracking.Finished {
				fleet.Have("a 1.1.0, b 1.1.0, c 1.1.0, d 1.1.0, e 1.1.0")
			}
		})
	}
}

func TestNoAllowanceForVotersOrOtherFailures(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	inBubble(t, "a voter", func(t *testing.T) {
		servers := newClients(t, firstStartOn("m3")).cluster(nil, "m1", "m2", "m3")

		run := servers.UpgradesTo(newVersion)

		if run.FailedMember != "m3" {
			t.Errorf("failed member = %q, want m3: %s", run.FailedMember, run.FinalState)
		}
	})

	inBubble(t, "never ready", func(t *testing.T) {
		clients := newClients(t, never)
		fleet := enginetest.NewServers(t, func(id string, config *upgrade.Config) {
			clients.attach(id, config)
			config.ConfirmTimeout = 2 * time.Minute
			if id == "c" && config.Started.UpgradedFrom != "" {
				config.Ready = func(context.Context) error { return errBroken }
			}
		}, "a", "b", "c")
		rest(time.Minute)

		fleet.Begin("a", newVersion)
		run := fleet.Ends(tracking.Failed)

		if run.Reason != reasons.PutBack {
			t.Errorf("reason = %q, want %q\n%v", run.Reason, reasons.PutBack, run.Log)
		}
		if got := fleet.Restarts(); got != "b c" {
			t.Errorf("restarts: %s, want b c\n%v", got, run.Log)
		}
	})
}

// The run has judged the release, and the binary of an old image is no baseline for it.
func TestMemberThatCatchesUpIsNotJudged(t *testing.T) {
	inBubble(t, "all its requests fail", func(t *testing.T) {
		clients := newClients(t, func(p *process) bool { return p.member == "late" && p.isNew() })
		fleet := enginetest.NewServers(t, clients.attach, "a", "b")
		fleet.Upgrade("a", newVersion)

		// A new member cannot reach the record at first, so its old binary serves for long enough to have a baseline.
		fleet.Edit = func(id string, config *upgrade.Config) {
			clients.attach(id, config)
			isOld := config.Started.Identity.Version == oldVersion
			config.Fleet.(*fleettest.Handle).SetAway(isOld)
		}
		fleet.Add("late", oldVersion)
		rest(time.Minute)

		fleet.Link("late").SetAway(false)
		rest(2 * time.Minute)

		fleet.Have("a 1.1.0, b 1.1.0, late 1.1.0")
	})
}

func TestReleaseIsExcusedIfThePreviousBinaryFailsToo(t *testing.T) {
	isRestored := func(p *process) bool { return p.start > 1 }
	tests := map[string]struct {
		restoredFails func(*process) bool
		wantBlamed    int // releases
	}{
		"an outage":      {restoredFails: always, wantBlamed: 0},
		"a bad release":  {restoredFails: never, wantBlamed: 1},
		"a later outage": {restoredFails: func(p *process) bool { return p.age() > 30*time.Second }, wantBlamed: 1},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			fails := func(p *process) bool {
				if p.isNew() {
					return true
				}
				return isRestored(p) && tc.restoredFails(p)
			}
			servers := newClients(t, fails).cluster(nil, "m1")

			servers.UpgradesTo(newVersion)
			rest(2 * time.Minute)

			journal := servers.At("m1").Journal()
			if len(journal.Failed) != 1 {
				t.Errorf("failed releases: %v, want one", journal.Failed)
			}
			if got := journal.Blamed(); len(got) != tc.wantBlamed {
				t.Errorf("blamed releases: %v, want %d", got, tc.wantBlamed)
			}
		})
	}
}

// A restart of a member during an outage of the cluster would make that worse.
func TestNoRollbackWhileTheRecordIsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		canaryFailsAtFirst := func(p *process) bool { return p.isNew() && p.member == "b" && p.age() < time.Minute }
		fleet := newClients(t, canaryFailsAtFirst).fleet("a", "b", "c")
		setUnreachable := func(unreachable bool) {
			for _, id := range []string{"a", "b", "c"} {
				fleet.Link(id).SetAway(unreachable)
			}
		}

		fleet.Begin("a", newVersion)
		fleet.Until(func(run runstate.Run) bool {
			turn := run.Turn("b")
			return turn != nil && turn.State == tracking.Rejoining
		})
		rest(2 * time.Second)

		// The record is unreachable for as long as the canary fails.
		setUnreachable(true)
		rest(time.Minute)
		setUnreachable(false)
		rest(time.Minute)

		fleet.Ends(tracking.Finished)
	})
}

func TestFailingBinaryIsNoBaseline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := newClients(t, always).cluster(nil, "m1")

		servers.Start("m1", upgrade.StartOptions{})
		evidence := servers.Ends().Analyzed().Evidence

		const want = "previous binary served too few"
		if evidence == nil || !strings.Contains(evidence.Text, want) {
			t.Errorf("evidence: %+v, want the text %q", evidence, want)
		}
	})
}
