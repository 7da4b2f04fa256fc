package successor_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

var errBroken = errors.New("broken")

// The types of lines in the transcript that the tests count.
const (
	lineAlarm    = "canary.alarm"
	lineTransfer = "leader.hands-over"
)

// play runs story in a parallel subtest, on three members with that behaviour whose upgrade has just started.
func play(t *testing.T, name string, app App, story func(*testing.T, *Replicated)) {
	playWith(t, name, app, upgrade.StartOptions{}, story)
}

// playWith is like play, for an upgrade with options.
func playWith(t *testing.T, name string, app App, options upgrade.StartOptions, story func(*testing.T, *Replicated)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			c := NewReplicated(t, app, "m1", "m2", "m3")
			c.Start("m1", options)
			story(t, c)
		})
	})
}

// succeeds is a client that talks only to the leader, with success.
func succeeds(r *Replica) (sent bool, err error) { return r.Leads, nil }

// failsIfNew is like succeeds, but an upgraded leader fails every request.
func failsIfNew(r *Replica) (sent bool, err error) {
	if r.New {
		return r.Leads, errBroken
	}
	return r.Leads, nil
}

func minHealthy(d time.Duration) func(*upgrade.Config) {
	return func(c *upgrade.Config) { c.MinHealthy = d }
}

// awaitTransfer waits until the old leader m1 transfers leadership, and returns when it did.
func awaitTransfer(c *Replicated) time.Time { return c.AwaitLine("m1", lineTransfer).At }

// wantLeaders fails the test unless these members have led, in this order.
func wantLeaders(c *Replicated, want string) {
	c.T.Helper()
	if got := c.Leaders(); got != want {
		c.T.Fatalf("leaders: %s, want %s\n%s", got, want, c.Machines["m1"].Transcript())
	}
}

// wantLines checks how many lines of that type the transcript of the run has.
func wantLines(c *Replicated, kind string, want int) {
	c.T.Helper()
	got := 0
	for _, line := range c.Run().Log {
		if line.Type == kind {
			got++
		}
	}
	if got != want {
		c.T.Errorf("%d lines of the type %s, want %d\n%s", got, kind, want, c.Machines["m1"].Transcript())
	}
}

// wantAlarmOfLeader checks that the release has raised the alarm as the leader.
func wantAlarmOfLeader(c *Replicated) {
	c.T.Helper()
	const want = "as the leader"
	if got := c.Status().Analysis.Alarm; !strings.Contains(got, want) {
		c.T.Errorf("the alarm is %q, want it to contain %q", got, want)
	}
}

// wantOldLeaderNotRestarted checks that m1 still runs its first process.
func wantOldLeaderNotRestarted(c *Replicated) {
	c.T.Helper()
	if got := c.Machines["m1"].Boots; got != 1 {
		c.T.Errorf("the old leader has started %d times, want 1", got)
	}
}

// wantOldLeaderToUpgradeAtOnce follows the run until m1 restarts, and checks that it has not waited for a trial.
func wantOldLeaderToUpgradeAtOnce(c *Replicated) {
	c.T.Helper()
	transferred := awaitTransfer(c)
	waited := c.AwaitLine("m1", "member.restarting").At.Sub(transferred)
	if waited > 3*time.Second {
		c.T.Errorf("the old leader waited for %v, want at most 3s", waited)
	}
}

// wantResumeToFinish overrules the alarm that holds the run, and checks that all members are then upgraded.
func wantResumeToFinish(c *Replicated) {
	c.T.Helper()
	c.Must(c.At("m1").Resume(c.T.Context(), api.PauseOptions{}))
	c.WantEnd("", "", AllNew)
}

// wantInPlan checks that a sentence about the cost of the staged upgrade contains text.
func wantInPlan(c *Replicated, options api.CheckOptions, text string) {
	c.T.Helper()
	plan, err := c.At("m1").Plan(c.T.Context(), options)
	c.Must(err)

	hasText := func(sentence string) bool { return strings.Contains(sentence, text) }
	if !slices.ContainsFunc(plan.Cost, hasText) {
		c.T.Errorf("the plan is %q, want it to contain %q", plan.Cost, text)
	}
}

func TestGoodRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	findsOnlyOldLeader := func(r *Replica) (sent bool, err error) { return r.Leads && !r.New, nil }

	tests := map[string]struct {
		app         App
		wantLength  time.Duration
		wantVerdict string
	}{
		"under traffic": {
			app:         App{Request: succeeds},
			wantLength:  time.Minute,
			wantVerdict: tracking.VerdictPassed,
		},
		"without traffic": {
			app:         App{},
			wantLength:  10 * time.Second,
			wantVerdict: tracking.VerdictNotJudged,
		},
		"with MinHealthy": {
			app:         App{Request: succeeds, Edit: minHealthy(5 * time.Second)},
			wantLength:  5 * time.Second,
			wantVerdict: tracking.VerdictPassed,
		},
		"with that, if no client finds the new leader": {
			app:         App{Request: findsOnlyOldLeader, Edit: minHealthy(5 * time.Second)},
			wantLength:  time.Minute,
			wantVerdict: tracking.VerdictNotJudged,
		},
	}
	for name, tc := range tests {
		play(t, name, tc.app, func(t *testing.T, c *Replicated) {
			// The run waits for the leader's trial.
			transferred := awaitTransfer(c)
			c.After(time.Second)
			if got := c.Status().Waiting; got == nil || got.Reason != reasons.LeaderOnTrial {
				t.Errorf("waiting: %+v, want the reason %s", got, reasons.LeaderOnTrial)
			}
			took := c.AwaitLine("m2", "leader.accepted").At.Sub(transferred)
			if (took - tc.wantLength).Abs() > 2*time.Second {
				t.Errorf("the trial took %v, want %v", took, tc.wantLength)
			}

			// It finishes without another change of leader.
			ending := c.WantEnd("", "", AllNew)
			wantLeaders(c, "m1 m2")
			if ending.Analysis.Verdict != tc.wantVerdict {
				t.Errorf("evidence: %+v, want the verdict %s", ending.Analysis, tc.wantVerdict)
			}
			if got := c.At("m2").Journal().Bake.Leader; got.Run != "" {
				t.Errorf("the journal keeps the trial %+v, want none", got)
			}

			// The baseline stays through the observation, in which an alarm would make it the last good one.
			c.After(11 * time.Minute)
			if got := c.At("m2").Journal().OldLeader; got.Baseline != nil {
				t.Errorf("the journal keeps the baseline %+v, want none", got)
			}
		})
	}

	mishaps := map[string]func(*Replicated){
		"one crash":              func(c *Replicated) { c.At("m2").Kill(ErrKilled) },
		"a lost election":        func(c *Replicated) { c.Sim.Lead("m3") },
		"the old leader returns": func(c *Replicated) { c.Sim.Lead("m1") },
		"the old leader crashes": func(c *Replicated) { c.At("m1").Kill(ErrKilled) },
		"a follower crashes twice": func(c *Replicated) {
			c.At("m3").Kill(ErrKilled)
			c.After(5 * time.Second)
			c.At("m3").Kill(ErrKilled)
		},
	}
	for name, mishap := range mishaps {
		play(t, name, App{Request: succeeds}, func(t *testing.T, c *Replicated) {
			awaitTransfer(c)
			c.After(5 * time.Second)

			mishap(c)

			// The trial continues, and the release passes it.
			c.After(30 * time.Second)
			c.Want(ButM1)
			ending := c.WantEnd("", "", AllNew)
			if ending.Analysis.Verdict != tracking.VerdictPassed {
				t.Errorf("evidence: %+v, want a pass", ending.Analysis)
			}
		})
	}
}

// asNewLeader returns an App.Tick that calls fault in an upgraded leader.
func asNewLeader(fault func(*Replica)) func(*Replica) {
	return func(r *Replica) {
		if r.New && r.Leads {
			fault(r)
		}
	}
}

func TestBadLeaderIsRolledBack(t *testing.T) {
	tiertest.Slow(t)
	const (
		noSuccess = "has not served any request successfully"
		hangs     = "has not applied the log"
	)
	tests := map[string]struct {
		app      App
		wantText string
	}{
		"fails every write": {
			app:      App{Request: failsIfNew},
			wantText: noSuccess,
		},
		"a short MinHealthy": {
			app:      App{Request: failsIfNew, Edit: minHealthy(100 * time.Millisecond)},
			wantText: noSuccess,
		},
		"with a bake time": {
			app:      App{Request: failsIfNew, Edit: func(c *upgrade.Config) { c.BakeTime = time.Hour }},
			wantText: noSuccess,
		},
		"crashes": {
			app:      App{Tick: asNewLeader(func(r *Replica) { r.Crash = true })},
			wantText: "crashed 2 times",
		},
		"stops applying": {
			app:      App{Tick: asNewLeader(func(r *Replica) { r.Stalled = true })},
			wantText: hangs,
		},
		"cannot even give up": {
			app: App{Tick: asNewLeader(func(r *Replica) {
				r.Stalled = true
				r.Wedged = true
			})},
			wantText: hangs,
		},
	}
	for name, tc := range tests {
		play(t, name, tc.app, func(t *testing.T, c *Replicated) {
			transferred := awaitTransfer(c)

			// The run fails soon.
			ending := c.WantEnd(reasons.LeaderFailed, tc.wantText, AllOld)
			if took := ending.Ended.Sub(transferred); took > 30*time.Second {
				t.Errorf("the run failed after %v, want within 30s", took)
			}

			// A rollback follows, which the old leader does not need.
			if run := c.Run(); run.Kind != tracking.KindRollback || run.Status != tracking.Finished {
				t.Errorf("the last run ended with %q, want a finished rollback", run.FinalState)
			}
			wantOldLeaderNotRestarted(c)

			// The failed leader would not take the release again.
			report, err := c.At("m2").PeerReport(t.Context())
			c.Must(err)
			if !slices.Contains(report.Failed, "1.1.0") {
				t.Errorf("m2 lists %v as failed, want 1.1.0 among them", report.Failed)
			}
		})
	}
}

// The failures before an interruption are excused, so the time in which they occurred is no evidence either.
func TestInterruptedTrialIsNoPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const nobody = ""
	tests := map[string]struct {
		interimLeader cluster.MemberID
		minHealthy    time.Duration
	}{
		"another upgraded member leads":   {interimLeader: "m3", minHealthy: 3 * time.Second},
		"the old leader returns":          {interimLeader: "m1", minHealthy: 3 * time.Second},
		"nobody leads":                    {interimLeader: nobody, minHealthy: 3 * time.Second},
		"a trial shorter than one sample": {interimLeader: nobody, minHealthy: 100 * time.Millisecond},
	}
	for name, tc := range tests {
		play(t, name, App{Request: failsIfNew, Edit: minHealthy(tc.minHealthy)}, func(t *testing.T, c *Replicated) {
			awaitTransfer(c)
			c.After(8 * time.Second) // too short for a total failure

			c.Sim.Lead(tc.interimLeader)
			c.After(time.Second)
			c.Sim.Lead("m2")

			c.WantEnd(reasons.LeaderFailed, "m2 did not work as the leader", AllOld)
		})
	}

	const length = 20 * time.Second
	var recovered atomic.Bool
	failsAtFirst := func(r *Replica) (sent bool, err error) {
		if recovered.Load() {
			return succeeds(r)
		}
		return failsIfNew(r)
	}
	play(t, "it recovers", App{Request: failsAtFirst, Edit: minHealthy(length)}, func(t *testing.T, c *Replicated) {
		awaitTransfer(c)
		c.After(4 * time.Second)
		c.Sim.Lead(nobody)
		c.After(time.Second)

		recovered.Store(true)
		c.Sim.Lead("m2")
		elected := time.Now()

		took := c.AwaitLine("m2", "leader.accepted").At.Sub(elected)
		if took < length {
			t.Errorf("accepted after %v, want a whole trial of %v", took, length)
		}
	})
}

// A leader that becomes a follower discards its traffic history, and the routes in its meter.
func TestBriefLossOfLeadershipKeepsTheEvidence(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	app := App{Request: failsIfNew, Edit: minHealthy(time.Second)}

	// The leader's control loop sees it as a follower once.
	interrupt := func(c *Replicated, leader string) {
		c.Sim.Lead("")
		c.At(leader).Wake()
		c.After(0)
		c.Sim.Lead(cluster.MemberID(leader))
	}

	play(t, "of the old leader", app, func(t *testing.T, c *Replicated) {
		c.SetDowntime(15 * time.Second) // so that newer figures are due
		c.AwaitLine("m2", "member.rejoining")
		c.SetDowntime(time.Second)

		interrupt(c, "m1")

		c.WantEnd(reasons.LeaderFailed, "", AllOld)
	})

	play(t, "of its successor", app, func(t *testing.T, c *Replicated) {
		awaitTransfer(c)
		c.After(3100 * time.Millisecond) // between two polls of the trial

		interrupt(c, "m2")

		c.WantEnd(reasons.LeaderFailed, "", AllOld)
	})
}

// A member that has left the release, or is leaving it, has no previous binary. That is no reason to keep the release.
func TestLocalRollbackDoesNotStopTheOthers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	slowAfterRollback := func(r *Replica) time.Duration {
		if !r.New && time.Since(r.Born) < time.Second { // the first report after a rollback
			return 20 * time.Second
		}
		return 0
	}
	crash := func(c *Replicated, member string) {
		c.At(member).Kill(ErrKilled)
		c.After(4 * time.Second)
	}
	crashM2AsLeader := func(c *Replicated) {
		c.Sim.Lead("m2")
		c.After(time.Second)
		crash(c, "m2")
	}
	stallM2 := func(c *Replicated) {
		c.With("m2", func(r *Replica) { r.Stalled = true })
		c.After(5 * time.Second)
	}
	requestLocalRollback := func(j *journal.Journal) {
		*j = j.Revoked(*j.Target(), journal.CauseOther.Failure("was rolled back"))
	}

	failures := map[string]func(*Replicated){
		"two crashes as the leader": func(c *Replicated) {
			crashM2AsLeader(c)
			crashM2AsLeader(c)
		},
		"the start limit": func(c *Replicated) {
			crash(c, "m2")
			c.After(10 * time.Second)
			crash(c, "m2")
			c.After(10 * time.Second)
			crashM2AsLeader(c)
		},
		"an operator's put-back while the leader fails": func(c *Replicated) {
			stallM2(c)
			c.Machines["m3"].Rewrite(requestLocalRollback)
			crash(c, "m3")
		},
		"a rollback that has not restarted yet": func(c *Replicated) {
			c.Must(c.At("m3").EditJournal(requestLocalRollback))
			c.After(5 * time.Second)
			c.Want(ButM1) // the leader's trial continues

			stallM2(c)
			crash(c, "m3")
		},
	}
	for name, fail := range failures {
		play(t, name, App{Request: succeeds, Latency: slowAfterRollback}, func(t *testing.T, c *Replicated) {
			awaitTransfer(c)
			c.After(5 * time.Second)

			fail(c)

			c.WantEnd(reasons.LeaderFailed, "all members roll back", AllOld)
		})
	}
}

func TestCancelledTrialIsNoPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	cancel := func(c *Replicated) {
		c.Must(c.At("m1").Unstage(c.Ctx, api.UnstageOptions{}))
		c.After(5 * time.Second)
	}

	play(t, "before a verdict", App{Request: failsIfNew}, func(t *testing.T, c *Replicated) {
		awaitTransfer(c)
		c.After(4 * time.Second)

		cancel(c)

		if got := c.Status().Analysis; got != nil && got.Evidence.Verdict == tracking.VerdictPassed {
			t.Errorf("evidence: %+v, want no pass", got.Evidence)
		}
	})

	hangsAsLeader := func(r *Replica) { r.Stalled = r.New && r.Leads }
	apps := map[string]App{
		"with traffic": {Tick: hangsAsLeader, Request: succeeds},
		"without":      {Tick: hangsAsLeader},
	}
	for name, app := range apps {
		var recordDownForM2 atomic.Bool
		app.Edit = func(c *upgrade.Config) {
			if c.Cluster.Self() == "m2" {
				c.Tracking = blocking{Store: c.Tracking, down: &recordDownForM2}
			}
		}

		play(t, "before the failure is reported, "+name, app, func(t *testing.T, c *Replicated) {
			// The leader fails and steps down, but cannot write that to the record.
			awaitTransfer(c)
			c.After(time.Second)
			recordDownForM2.Store(true)
			c.After(20 * time.Second)
			wantLeaders(c, "m1 m2 m1")

			cancel(c)
			recordDownForM2.Store(false)
			c.After(10 * time.Second)

			if got := c.Status().Analysis; got == nil || got.Alarm == "" || !got.Evidence.Leader {
				t.Errorf("analysis: %+v, want an alarm with a leader's evidence", got)
			}
		})
	}
}

// A Readable hook that hangs may be a part of the fault, and does not end the trial.
func TestHangingReadableKeepsTheOldLeader(t *testing.T) {
	hangs := func(ctx context.Context, _ string) error {
		<-ctx.Done()
		return ctx.Err()
	}
	app := App{Request: failsIfNew, Edit: func(c *upgrade.Config) { c.Readable = hangs }}

	play(t, "", app, func(t *testing.T, c *Replicated) {
		c.WantEnd(reasons.LeaderFailed, "", ButM1)
		if got := c.Leader(); got != "m1" {
			t.Errorf("the leader is %s, want m1", got)
		}
	})
}

func TestStepsDownWithoutTheRecord(t *testing.T) {
	var recordDown atomic.Bool
	app := App{Request: failsIfNew, Edit: blockRecordWhile(&recordDown)}

	play(t, "", app, func(t *testing.T, c *Replicated) {
		awaitTransfer(c)
		c.After(0) // the line is written before the transfer, which still reads the record

		recordDown.Store(true)
		c.After(20 * time.Second)
		wantLeaders(c, "m1 m2 m1")

		// Once the record is back, the run fails with that evidence, and the release does not lead again.
		recordDown.Store(false)
		evidence := c.WantEnd(reasons.LeaderFailed, "", AllOld).Analysis
		if !evidence.Leader || evidence.After.Failed == 0 {
			t.Errorf("evidence: %+v, want a leader's failed requests", evidence)
		}
		wantLeaders(c, "m1 m2 m1")
	})
}

// The member that is rolled back last has not led so far, and wins an election meanwhile.
func TestStepsDownInTheRollbackToo(t *testing.T) {
	var recordDown atomic.Bool
	app := App{Request: failsIfNew, Edit: blockRecordWhile(&recordDown)}

	play(t, "", app, func(t *testing.T, c *Replicated) {
		c.Await("m2 is rolled back", func(r runstate.Run) bool {
			turn := r.Turn("m2")
			return r.Kind == tracking.KindRollback && turn != nil && turn.State == tracking.Rejoining
		})

		recordDown.Store(true)
		c.Sim.Lead("m3")
		c.After(20 * time.Second)
		if c.Leader() == "m3" {
			t.Errorf("leaders: %s, want m3 to have stepped down", c.Leaders())
		}

		recordDown.Store(false)
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
	})
}

// blockRecordWhile makes the reads of the record wait, on all members, while down is set.
func blockRecordWhile(down *atomic.Bool) func(*upgrade.Config) {
	return func(c *upgrade.Config) { c.Tracking = blocking{Store: c.Tracking, down: down} }
}

// blocking is a record whose reads wait while it is down.
type blocking struct {
	tracking.Store
	down *atomic.Bool
}

func (b blocking) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	for b.down.Load() && ctx.Err() == nil {
		time.Sleep(time.Second)
	}
	return b.Store.Load(ctx, key)
}

// The old leader loses an election before its turn, so no transfer announces the new one.
func TestElectedLeaderIsOnTrialToo(t *testing.T) {
	play(t, "", App{Request: failsIfNew}, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m3", "member.rejoining")

		c.Sim.Lead("m2")

		c.WantEnd(reasons.LeaderFailed, "m2 did not work as the leader", AllOld)
		wantOldLeaderNotRestarted(c)
	})
}

func TestDegradedLeaderHoldsTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	requests := 0
	failsOneInTen := func(r *Replica) (sent bool, err error) {
		if r.Leads {
			requests++
		}
		if r.New && requests%10 == 0 {
			return r.Leads, errBroken
		}
		return r.Leads, nil
	}
	impatient := func(c *upgrade.Config) { c.MemberTimeout = 10 * time.Minute }

	play(t, "", App{Request: failsOneInTen, Edit: impatient}, func(t *testing.T, c *Replicated) {
		c.After(12 * time.Minute) // longer than a turn may take
		wantHeld(c, "m1 m2")
		wantAlarmOfLeader(c)

		wantResumeToFinish(c)
	})
}

// If no rollback is possible, the old leader upgrades at once, and a failure only raises the alarm.
func TestNoTrialWithoutRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	noWayBack := func(c *upgrade.Config) {
		if c.Started.UpgradedFrom != "" {
			_ = c.Started.NoWayBack(context.Background())
		}
	}
	unreadable := func(c *upgrade.Config) {
		c.Readable = func(context.Context, string) error { return errBroken }
	}
	oldLeaderRejects := func(r *Replica, index uint64) (uint64, error) {
		oldLeaderFollows := r.Member == "m1" && !r.New && !r.Leads
		if oldLeaderFollows && time.Since(r.Born) > time.Minute {
			return 0, errBroken
		}
		return index, nil
	}

	apps := map[string]App{
		"NoWayBack":                              {Request: failsIfNew, Edit: noWayBack},
		"Readable":                               {Request: failsIfNew, Edit: unreadable},
		"the old leader rejects the new entries": {Request: failsIfNew, Apply: oldLeaderRejects},
	}
	for name, app := range apps {
		play(t, name, app, func(t *testing.T, c *Replicated) {
			wantOldLeaderToUpgradeAtOnce(c)
			c.TranscriptHas("member.warning", "1.1.0 has no ")
			c.WantEnd("", "", AllNew)

			c.After(time.Minute)
			wantAlarmOfLeader(c)
			wantLeaders(c, "m1 m2")

			// The old leader has taken no snapshot of a wrong state.
			if c.Wrong("m1") != nil {
				t.Error("m1 has a wrong state, want it intact")
			}
			if got := c.Status().Members[0].Damaged; got != "" {
				t.Errorf("the damage of m1 is %q, want none", got)
			}
		})
	}
}

func TestUrgentFixSkipsTheTrial(t *testing.T) {
	rejectsIfNew := func(r *Replica, index uint64) (uint64, error) {
		if r.New {
			return 0, errBroken
		}
		return index, nil
	}
	app := App{Request: failsIfNew, Apply: rejectsIfNew}
	options := upgrade.StartOptions{Skip: []string{api.CheckCanary}}

	playWith(t, "", app, options, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m2", "member.done")
		if got := c.At("m2").Journal().Bake; got.Run != "" {
			t.Errorf("m2 has the observation %+v, want none", got)
		}

		ending := c.WantEnd("", "", AllNew)
		if took := ending.Ended.Sub(ending.Started); took > 35*time.Second {
			t.Errorf("the run took %v, want at most 35s", took)
		}
	})
}

func TestPlanShowsLeaderTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewReplicated(t, App{}, "m1", "m2", "m3")
		Stage(t, c.At("m1"), "1.1.0")

		wantInPlan(c, api.CheckOptions{}, "only after 1.1.0 has passed a trial as the leader")

		wantInPlan(c, api.CheckOptions{Skip: []string{api.CheckCanary}}, "because canary analysis is skipped")

		c.Sim.RefuseTransfers(errors.ErrUnsupported)
		wantInPlan(c, api.CheckOptions{}, "because leadership cannot be transferred")
	})
}

// A flakyLeader is a release whose leader fails some requests until it has recovered.
type flakyLeader struct {
	followersServe bool // clients talk to the followers too
	recovered      atomic.Bool
	calls          int
}

func (f *flakyLeader) request(r *Replica) (sent bool, err error) {
	f.calls++
	flaky := r.New && r.Leads && !f.recovered.Load()
	if flaky && f.calls%7 == 0 {
		return true, errBroken
	}
	return r.Leads || f.followersServe, nil
}

func TestAlarmOfALeaderNeedsALeadersPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	twoMinutesIntoTrial := func(t *testing.T, release *flakyLeader) *Replicated {
		c := NewReplicated(t, App{Request: release.request}, "m1", "m2", "m3")
		c.Start("m1", upgrade.StartOptions{})
		awaitTransfer(c)
		c.After(2 * time.Minute)
		return c
	}
	wantAlarm := func(c *Replicated, when string) {
		c.T.Helper()
		if c.Status().Analysis.Alarm == "" {
			c.T.Fatalf("got no alarm %s, want one", when)
		}
	}

	InBubble(t, "not a follower's, and not a cancellation", func(t *testing.T) {
		c := twoMinutesIntoTrial(t, &flakyLeader{})

		c.Unstage()
		c.After(12 * time.Minute)
		wantAlarm(c, "after a cancellation")

		c.Sim.Lead("m1")
		c.After(12 * time.Minute)
		wantAlarm(c, "after a change of leader")
	})

	InBubble(t, "a recovery ends it", func(t *testing.T) {
		release := &flakyLeader{followersServe: true} // so the leader has also passed as a member
		c := twoMinutesIntoTrial(t, release)
		wantAlarm(c, "in the trial")

		release.recovered.Store(true)

		run := c.Ends()
		if run.Status != tracking.Finished || run.Analyzed().Alarm != "" {
			t.Errorf("the run ended with %q and %+v, want it finished without an alarm", run.FinalState, run.Analyzed())
		}
	})
}
