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
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

var errBroken = errors.New("broken")

// play upgrades three members with that behaviour.
func play(t *testing.T, name string, app App, story func(*testing.T, *Replicated)) {
	playWith(t, name, app, upgrade.StartOptions{}, story)
}

func playWith(t *testing.T, name string, app App, opt upgrade.StartOptions, story func(*testing.T, *Replicated)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			c := NewReplicated(t, app, "m1", "m2", "m3")
			c.Start("m1", opt)
			story(t, c)
		})
	})
}

// Clients talk only to the leader.
func succeeds(r *Replica) (bool, error) { return r.Leads, nil }

func failsIfNew(r *Replica) (bool, error) {
	if r.New {
		return r.Leads, errBroken
	}
	return r.Leads, nil
}

func minHealthy(d time.Duration) func(*upgrade.Config) {
	return func(c *upgrade.Config) { c.MinHealthy = d }
}

func transferred(c *Replicated) time.Time { return c.AwaitLine("m1", "leader.hands-over").At }

func TestGoodRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, tc := range map[string]struct {
		app     App
		length  time.Duration
		verdict string
	}{
		"under traffic":   {App{Request: succeeds}, time.Minute, tracking.VerdictPassed},
		"without traffic": {App{}, 10 * time.Second, tracking.VerdictNotJudged},
		"with MinHealthy": {App{Request: succeeds, Edit: minHealthy(5 * time.Second)}, 5 * time.Second,
			tracking.VerdictPassed},
		"with that, if no client finds the new leader": {App{
			Request: func(r *Replica) (bool, error) { return r.Leads && !r.New, nil }, Edit: minHealthy(5 * time.Second),
		}, time.Minute, tracking.VerdictNotJudged},
	} {
		play(t, name, tc.app, func(t *testing.T, c *Replicated) {
			began := transferred(c)
			c.After(time.Second)
			if w := c.Status().Waiting; w == nil || w.Reason != reasons.LeaderOnTrial {
				t.Errorf("waiting: %+v", w)
			}
			if took := c.AwaitLine("m2", "leader.accepted").At.Sub(began); (took - tc.length).Abs() > 2*time.Second {
				t.Errorf("the trial took %v, want %v", took, tc.length)
			}
			e := c.WantEnd("", "", AllNew)
			if c.Leaders() != "m1 m2" || e.Analysis.Verdict != tc.verdict {
				t.Errorf("leaders: %s; evidence: %+v", c.Leaders(), e.Analysis)
			}
			if j := c.At("m2").Journal(); j.Bake.Leader.Run != "" {
				t.Errorf("left in the journal: %+v", j.Bake)
			}

			c.After(11 * time.Minute) // an alarm in the observation would make it the last good baseline
			if j := c.At("m2").Journal(); j.OldLeader.Baseline != nil {
				t.Errorf("left in the journal: %+v", j.OldLeader)
			}
		})
	}
	for name, mishap := range map[string]func(*Replicated){
		"one crash":              func(c *Replicated) { c.At("m2").Kill(ErrKilled) },
		"a lost election":        func(c *Replicated) { c.Sim.Lead("m3") },
		"the old leader returns": func(c *Replicated) { c.Sim.Lead("m1") },
		"the old leader crashes": func(c *Replicated) { c.At("m1").Kill(ErrKilled) },
		"a follower crashes twice": func(c *Replicated) {
			c.At("m3").Kill(ErrKilled)
			c.After(5 * time.Second)
			c.At("m3").Kill(ErrKilled)
		},
	} {
		play(t, name, App{Request: succeeds}, func(t *testing.T, c *Replicated) {
			transferred(c)
			c.After(5 * time.Second)
			mishap(c)
			c.After(30 * time.Second)
			c.Want(ButM1)
			if e := c.WantEnd("", "", AllNew); e.Analysis.Verdict != tracking.VerdictPassed {
				t.Errorf("evidence: %+v", e.Analysis)
			}
		})
	}
}

func TestBadLeaderIsRolledBack(t *testing.T) {
	asLeader := func(f func(*Replica)) func(*Replica) {
		return func(r *Replica) {
			if r.New && r.Leads {
				f(r)
			}
		}
	}
	const noSuccess, hangs = "has not served any request successfully", "has not applied the log"
	for name, tc := range map[string]struct {
		app  App
		text string
	}{
		"fails every write":  {App{Request: failsIfNew}, noSuccess},
		"a short MinHealthy": {App{Request: failsIfNew, Edit: minHealthy(100 * time.Millisecond)}, noSuccess},
		"with a bake time": {App{Request: failsIfNew, Edit: func(c *upgrade.Config) { c.BakeTime = time.Hour }},
			noSuccess},
		"crashes":             {App{Tick: asLeader(func(r *Replica) { r.Crash = true })}, "crashed 2 times"},
		"stops applying":      {App{Tick: asLeader(func(r *Replica) { r.Stalled = true })}, hangs},
		"cannot even give up": {App{Tick: asLeader(func(r *Replica) { r.Stalled, r.Wedged = true, true })}, hangs},
	} {
		play(t, name, tc.app, func(t *testing.T, c *Replicated) {
			began := transferred(c)
			e := c.WantEnd(reasons.LeaderFailed, tc.text, AllOld)
			if took := e.Ended.Sub(began); took > 30*time.Second {
				t.Errorf("the run failed after %v", took)
			}
			if r := c.Run(); r.Kind != tracking.KindRollback || r.Status != tracking.Finished || c.Machines["m1"].Boots != 1 {
				t.Errorf("%s; the old leader has started %d times", r.FinalState, c.Machines["m1"].Boots)
			}
			if report, err := c.At("m2").PeerReport(t.Context()); err != nil || !slices.Contains(report.Failed, "1.1.0") {
				t.Errorf("m2 would take the release again: %v, %v", report.Failed, err)
			}
		})
	}
}

// The failures before an interruption are excused, so the time in which they occurred is no evidence either.
func TestInterruptedTrialIsNoPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, tc := range map[string]struct {
		interim cluster.MemberID
		length  time.Duration
	}{
		"another upgraded member leads":   {"m3", 3 * time.Second},
		"the old leader returns":          {"m1", 3 * time.Second},
		"nobody leads":                    {"", 3 * time.Second},
		"a trial shorter than one sample": {"", 100 * time.Millisecond},
	} {
		play(t, name, App{Request: failsIfNew, Edit: minHealthy(tc.length)}, func(t *testing.T, c *Replicated) {
			transferred(c)
			c.After(8 * time.Second) // too short for a total failure
			c.Sim.Lead(tc.interim)
			c.After(time.Second)
			c.Sim.Lead("m2")
			c.WantEnd(reasons.LeaderFailed, "m2 did not work as the leader", AllOld)
		})
	}
	const length = 20 * time.Second
	var recovered atomic.Bool
	failsAtFirst := func(r *Replica) (bool, error) {
		if recovered.Load() {
			return succeeds(r)
		}
		return failsIfNew(r)
	}
	play(t, "it recovers", App{Request: failsAtFirst, Edit: minHealthy(length)}, func(t *testing.T, c *Replicated) {
		transferred(c)
		c.After(4 * time.Second)
		c.Sim.Lead("")
		c.After(time.Second)
		recovered.Store(true)
		c.Sim.Lead("m2")
		elected := time.Now()
		if took := c.AwaitLine("m2", "leader.accepted").At.Sub(elected); took < length {
			t.Errorf("accepted after %v, want a whole trial of %v", took, length)
		}
	})
}

// A leader that becomes a follower discards its traffic history, and the routes in its meter.
func TestBriefLossOfLeadershipKeepsTheEvidence(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	interrupt := func(c *Replicated, leader string) {
		c.Sim.Lead("")
		c.At(leader).Wake()
		c.After(0)
		c.Sim.Lead(cluster.MemberID(leader))
	}
	app := App{Request: failsIfNew, Edit: minHealthy(time.Second)}
	play(t, "of the old leader", app, func(t *testing.T, c *Replicated) {
		c.SetDowntime(15 * time.Second) // so that newer figures are due
		c.AwaitLine("m2", "member.rejoining")
		c.SetDowntime(time.Second)
		interrupt(c, "m1")
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
	})
	play(t, "of its successor", app, func(t *testing.T, c *Replicated) {
		transferred(c)
		c.After(3100 * time.Millisecond) // between two polls of the trial
		interrupt(c, "m2")
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
	})
}

// A member that has left the release, or is leaving it, has no previous binary. That is no reason to keep the release.
func TestLocalRollbackDoesNotStopTheOthers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	slow := func(r *Replica) time.Duration {
		if !r.New && time.Since(r.Born) < time.Second { // the first report after a rollback
			return 20 * time.Second
		}
		return 0
	}
	crash := func(c *Replicated, member string) {
		c.At(member).Kill(ErrKilled)
		c.After(4 * time.Second)
	}
	crashAsLeader := func(c *Replicated) {
		c.Sim.Lead("m2")
		c.After(time.Second)
		crash(c, "m2")
	}
	stall := func(c *Replicated) {
		c.With("m2", func(r *Replica) { r.Stalled = true })
		c.After(5 * time.Second)
	}
	revoke := func(j *journal.Journal) { *j = j.Revoked(*j.Target(), journal.CauseOther.Failure("was rolled back")) }
	for name, story := range map[string]func(*Replicated){
		"two crashes as the leader": func(c *Replicated) {
			crashAsLeader(c)
			crashAsLeader(c)
		},
		"the start limit": func(c *Replicated) {
			crash(c, "m2")
			c.After(10 * time.Second)
			crash(c, "m2")
			c.After(10 * time.Second)
			crashAsLeader(c)
		},
		"an operator's put-back while the leader fails": func(c *Replicated) {
			stall(c)
			c.Machines["m3"].Rewrite(revoke)
			crash(c, "m3")
		},
		"a rollback that has not restarted yet": func(c *Replicated) {
			c.Must(c.At("m3").EditJournal(revoke))
			c.After(5 * time.Second)
			c.Want(ButM1) // the leader's trial continues
			stall(c)
			crash(c, "m3")
		},
	} {
		play(t, name, App{Request: succeeds, Latency: slow}, func(t *testing.T, c *Replicated) {
			transferred(c)
			c.After(5 * time.Second)
			story(c)
			c.WantEnd(reasons.LeaderFailed, "all members roll back", AllOld)
		})
	}
}

func TestCancelledTrialIsNoPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	cancel := func(c *Replicated) {
		c.Must(c.At("m1").Unstage(c.Ctx, upgrade.UnstageOptions{}))
		c.After(5 * time.Second)
	}
	play(t, "before a verdict", App{Request: failsIfNew}, func(t *testing.T, c *Replicated) {
		transferred(c)
		c.After(4 * time.Second)
		cancel(c)
		if a := c.Status().Analysis; a != nil && a.Evidence.Verdict == tracking.VerdictPassed {
			t.Errorf("evidence: %+v", a.Evidence)
		}
	})
	hangs := func(r *Replica) { r.Stalled = r.New && r.Leads }
	for name, request := range map[string]func(*Replica) (bool, error){"with traffic": succeeds, "without": nil} {
		var down atomic.Bool
		app := App{Request: request, Tick: hangs, Edit: func(c *upgrade.Config) {
			if c.Cluster.Self() == "m2" {
				c.Tracking = blocking{c.Tracking, &down}
			}
		}}
		play(t, "before the failure is reported, "+name, app, func(t *testing.T, c *Replicated) {
			transferred(c)
			c.After(time.Second)
			down.Store(true)
			if c.After(20 * time.Second); c.Leaders() != "m1 m2 m1" {
				t.Fatalf("leaders: %s", c.Leaders())
			}
			cancel(c)
			down.Store(false)
			c.After(10 * time.Second)
			if a := c.Status().Analysis; a == nil || a.Alarm == "" || !a.Evidence.Leader {
				t.Errorf("analysis: %+v", a)
			}
		})
	}
}

// A Readable hook that hangs may be a part of the fault, and does not end the trial.
func TestHangingReadableKeepsTheOldLeader(t *testing.T) {
	app := App{Request: failsIfNew, Edit: func(c *upgrade.Config) {
		c.Readable = func(ctx context.Context, _ string) error {
			<-ctx.Done()
			return ctx.Err()
		}
	}}
	play(t, "", app, func(t *testing.T, c *Replicated) {
		if c.WantEnd(reasons.LeaderFailed, "", ButM1); c.Leader() != "m1" {
			t.Errorf("the leader is %s", c.Leader())
		}
	})
}

func TestStepsDownWithoutTheRecord(t *testing.T) {
	var down atomic.Bool
	app := App{Request: failsIfNew, Edit: func(c *upgrade.Config) { c.Tracking = blocking{c.Tracking, &down} }}
	play(t, "", app, func(t *testing.T, c *Replicated) {
		transferred(c)
		c.After(0) // the line is written before the transfer, which still reads the record
		down.Store(true)
		c.After(20 * time.Second)
		if got := c.Leaders(); got != "m1 m2 m1" {
			t.Errorf("leaders: %s", got)
		}
		down.Store(false)
		if e := c.WantEnd(reasons.LeaderFailed, "", AllOld); !e.Analysis.Leader || e.Analysis.After.Failed == 0 {
			t.Errorf("evidence: %+v", e.Analysis)
		}
		if got := c.Leaders(); got != "m1 m2 m1" {
			t.Errorf("the release has led again: %s", got)
		}
	})
}

// The member that is rolled back last has not led so far, and wins an election meanwhile.
func TestStepsDownInTheRollbackToo(t *testing.T) {
	var down atomic.Bool
	app := App{Request: failsIfNew, Edit: func(c *upgrade.Config) { c.Tracking = blocking{c.Tracking, &down} }}
	play(t, "", app, func(t *testing.T, c *Replicated) {
		c.Await("m2 is rolled back", func(r tracking.Run) bool {
			turn := r.Turn("m2")
			return r.Kind == tracking.KindRollback && turn != nil && turn.State == tracking.Rejoining
		})
		down.Store(true)
		c.Sim.Lead("m3")
		if c.After(20 * time.Second); c.Leader() == "m3" {
			t.Errorf("leaders: %s", c.Leaders())
		}
		down.Store(false)
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
	})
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
		if c.Machines["m1"].Boots != 1 {
			t.Error("the last old voter was restarted")
		}
	})
}

func TestDegradedLeaderHoldsTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	n := 0
	oneInTen := func(r *Replica) (bool, error) {
		if r.Leads {
			n++
		}
		if r.New && n%10 == 0 {
			return r.Leads, errBroken
		}
		return r.Leads, nil
	}
	impatient := func(c *upgrade.Config) { c.MemberTimeout = 10 * time.Minute }
	play(t, "", App{Request: oneInTen, Edit: impatient}, func(t *testing.T, c *Replicated) {
		c.After(12 * time.Minute) // longer than a turn may take
		c.Want(ButM1)
		if a := c.Status().Analysis; !a.Held || !strings.Contains(a.Alarm, "as the leader") || c.Leaders() != "m1 m2" {
			t.Fatalf("analysis: %+v; leaders: %s", a, c.Leaders())
		}
		c.Must(c.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
		c.WantEnd("", "", AllNew)
	})
}

// If no rollback is possible, the old leader upgrades at once, and a failure only raises the alarm.
func TestNoTrialWithoutRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, app := range map[string]App{
		"NoWayBack": {Edit: func(c *upgrade.Config) {
			if c.Started.UpgradedFrom != "" {
				_ = c.Started.NoWayBack(context.Background())
			}
		}},
		"Readable": {Edit: func(c *upgrade.Config) {
			c.Readable = func(context.Context, string) error { return errBroken }
		}},
		"the old leader rejects the new entries": {Apply: func(r *Replica, index uint64) (uint64, error) {
			if !r.New && !r.Leads && r.Member == "m1" && time.Since(r.Born) > time.Minute {
				return 0, errBroken
			}
			return index, nil
		}},
	} {
		app.Request = failsIfNew
		play(t, name, app, func(t *testing.T, c *Replicated) {
			began := transferred(c)
			if took := c.AwaitLine("m1", "member.restarting").At.Sub(began); took > 3*time.Second {
				t.Errorf("the old leader waited for %v", took)
			}
			c.TranscriptHas("member.warning", "1.1.0 has no ")
			c.WantEnd("", "", AllNew)
			c.After(time.Minute)
			s := c.Status()
			if !strings.Contains(s.Analysis.Alarm, "as the leader") || c.Leaders() != "m1 m2" {
				t.Errorf("alarm: %q; leaders: %s", s.Analysis.Alarm, c.Leaders())
			}
			if wrong := c.Wrong("m1"); wrong != nil || s.Members[0].Damaged != "" {
				t.Errorf("the old leader has taken a snapshot of a wrong state: %q", s.Members[0].Damaged)
			}
		})
	}
}

func TestUrgentFixSkipsTheTrial(t *testing.T) {
	app := App{Request: failsIfNew, Apply: func(r *Replica, index uint64) (uint64, error) {
		if r.New {
			return 0, errBroken
		}
		return index, nil
	}}
	playWith(t, "", app, upgrade.StartOptions{Skip: []string{api.CheckCanary}}, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m2", "member.done")
		if b := c.At("m2").Journal().Bake; b.Run != "" {
			t.Errorf("a watch has begun: %+v", b)
		}
		if e := c.WantEnd("", "", AllNew); e.Ended.Sub(e.Started) > 35*time.Second {
			t.Errorf("took %v", e.Ended.Sub(e.Started))
		}
	})
}

func TestPlanShowsLeaderTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewReplicated(t, App{}, "m1", "m2", "m3")
		Stage(t, c.At("m1"), "1.1.0")
		wantPlan := func(opt upgrade.CheckOptions, text string) {
			t.Helper()
			p, err := c.At("m1").Plan(t.Context(), opt)
			c.Must(err)
			if !slices.ContainsFunc(p.Cost, func(s string) bool { return strings.Contains(s, text) }) {
				t.Errorf("%q lacks %q", p.Cost, text)
			}
		}
		wantPlan(upgrade.CheckOptions{}, "no trial as the leader, because it has an earlier version") // it is a script
		wantPlan(upgrade.CheckOptions{Skip: []string{api.CheckCanary}}, "because canary analysis is skipped")
		c.Sim.RefuseTransfers(errors.ErrUnsupported)
		wantPlan(upgrade.CheckOptions{}, "because leadership cannot be transferred")
	})
}

func TestAlarmOfALeaderNeedsALeadersPass(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var requests int
	var broken atomic.Bool
	followersServe := false
	app := App{Request: func(r *Replica) (bool, error) {
		if requests++; r.New && r.Leads && broken.Load() && requests%7 == 0 {
			return true, errBroken
		}
		return r.Leads || followersServe, nil
	}}
	alarm := func(c *Replicated) string { return c.Status().Analysis.Alarm }
	t.Run("not a follower's, and not a cancellation", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			broken.Store(true)
			c := NewReplicated(t, app, "m1", "m2", "m3")
			c.Start("m1", upgrade.StartOptions{})
			transferred(c)
			c.After(2 * time.Minute)
			c.Unstage()
			if c.After(12 * time.Minute); alarm(c) == "" {
				t.Fatal("a cancellation has ended the alarm")
			}
			c.Sim.Lead("m1")
			if c.After(12 * time.Minute); alarm(c) == "" {
				t.Fatal("a change of leader has ended the alarm")
			}
		})
	})
	followersServe = true // so the leader has also passed as a member
	t.Run("a recovery ends it", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := NewReplicated(t, app, "m1", "m2", "m3")
			c.Start("m1", upgrade.StartOptions{})
			transferred(c)
			if c.After(2 * time.Minute); alarm(c) == "" {
				t.Fatal("no alarm")
			}
			broken.Store(false)
			if r := c.Ends(); r.Status != tracking.Finished || r.Analyzed().Alarm != "" {
				t.Errorf("%s: %+v", r.FinalState, r.Analyzed())
			}
		})
	})
}
