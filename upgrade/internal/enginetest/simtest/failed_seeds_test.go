package simtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// A seed repeats its events only as long as the code makes the same calls. Each seed that has ever failed therefore has
// a scenario too: a script that brings about its cause in a simulation without random faults.

// A failedSeed is a cause of failures, with the seeds that have found it.
type failedSeed struct {
	cause    string
	seeds    []uint64
	replay   func(t *testing.T, seed uint64) outcome
	scenario func(t *testing.T) outcome
	shows    string // the event that proves that the scenario has reached the cause
}

var failedSeeds = []failedSeed{
	{
		cause:    "a read hangs between the drain and Stop",
		seeds:    []uint64{739495462},
		replay:   replayUpgrades,
		scenario: scripted(1, hangAfterDrain),
		shows:    hungAfterDrain,
	},
	{
		cause:    "a run is cancelled before a rollback is reported",
		seeds:    []uint64{1013981331},
		replay:   replayUpgrades,
		scenario: scripted(3, abandonBadTrial, cancelAfterRollback),
		shows:    endsWithoutNews,
	},
	{
		cause:    "a rollback cannot restore the binary at first",
		seeds:    []uint64{1500226767},
		replay:   replayUpgrades,
		scenario: scripted(1, abandonBadTrial, loseFirstRestore),
		shows:    "program is put back without a turn",
	},
	{
		cause:  "a member rolls back at its first crash as the leader",
		seeds:  []uint64{945479593, 931000177},
		replay: replayRoles,
		scenario: func(t *testing.T) outcome {
			return simulateRoles(t, Sim{Seed: 1, Members: 3, Calm: true}, crashingLeader, "", crashBeforeLeading)
		},
		shows: crashedAtLimit,
	},
	{
		cause:    "the database of a fleet loses the end of a rollback",
		seeds:    []uint64{839912725, 1906044778},
		replay:   replayFleet,
		scenario: func(t *testing.T) outcome { return simulateFleet(t, 1, nil, loseRollback) },
		shows:    staysAfterLostRollback,
	},
	{
		cause:    "an upgrade starts during a trial that then fails",
		seeds:    []uint64{128536391},
		replay:   replayUpgrades,
		scenario: scripted(1, abandonBadTrial, rollBackNextVersion),
		shows:    "gone back",
	},
	{
		cause:    "an upgrade starts during the trial of a rollback that then fails", // also seed 128536391
		scenario: scripted(1, abandonBadRollback),
		shows:    returnsDuringUpgrade,
	},
	{
		cause:    "an upgrade follows a rollback that has stopped halfway",
		seeds:    []uint64{961496542},
		replay:   replayAdvice,
		scenario: scripted(3, abandonRollbackHalfway),
		shows:    skipsRejectedRelease,
	},
	{
		cause:    "leadership moves while a takeover is written",
		seeds:    []uint64{1798922349548565695},
		replay:   replayUpgrades,
		scenario: scripted(3, deposeDuringTakeover),
		shows:    lateTakeover,
	},
	{
		cause:  "a leader raises the alarm between two runs",
		seeds:  []uint64{1186762851},
		replay: replayRoles,
		scenario: func(t *testing.T) outcome {
			return simulateRoles(t, Sim{Seed: 1, Members: 3}, failingLeader, "", withoutRandomFaults, leadAfterFailedRun)
		},
		shows: heldByEarlierAlarm,
	},
	{
		cause:  "a member prepares for a turn that it has lost",
		seeds:  []uint64{265811177},
		replay: replayRoles,
		scenario: func(t *testing.T) outcome {
			return simulateRoles(t, Sim{Seed: 1, Members: 3}, noDefect, "", withoutRandomFaults, retryBesideStaleLoop)
		},
		shows: preparesFromOlderView,
	},
	{
		cause:    "a busy member releases its turn in an upgrade",
		seeds:    []uint64{26},
		replay:   replayMaintenance,
		scenario: scriptedMaintenance(3, busyAtFirst),
		shows:    busyInUpgrade,
	},
	{
		cause:    "the binary of a finished rollback keeps crashing",
		seeds:    []uint64{32},
		replay:   replayMaintenance,
		scenario: scriptedMaintenance(1, crashAfterRollback),
		shows:    rollbackUndone,
	},
	{
		cause:  "a failed leader is elected again while it is drained",
		seeds:  []uint64{36},
		replay: replayMaintenance,
		scenario: func(t *testing.T) outcome {
			return simulateRoles(t, Sim{Seed: 1, Members: 3, Calm: true}, failingLeader, "", electFailedLeaderWhenDrained)
		},
		shows: stepsDownDrained,
	},
	{
		cause:  "a stalled member is asked to roll back",
		seeds:  []uint64{941000002},
		replay: replayRoles,
		scenario: func(t *testing.T) outcome {
			return simulateRoles(t, Sim{Seed: 1, Members: 3, Calm: true}, hangingFollower, "", rollBackAtStalledMember)
		},
		shows: "gone back",
	},
	{
		cause:    "a reservation is cancelled while a repeated yes is on its way",
		seeds:    []uint64{2040405520},
		replay:   replayMaintenance,
		scenario: scriptedMaintenance(1, cancelDuringSecondYes),
		shows:    yesAfterCancel,
	},
	{
		cause:    "a fleet member answers several questions at once",
		seeds:    []uint64{584075596},
		replay:   replayFleetMaintenance,
		scenario: func(t *testing.T) outcome { return simulateFleet(t, 1, nil, requestRestartsAtOnce) },
		shows:    restartedAfterRace,
	},
}

func TestFailedSeeds(t *testing.T) {
	tiertest.Slow(t)
	for _, failed := range failedSeeds {
		t.Run(failed.cause, func(t *testing.T) {
			t.Parallel()

			out := failed.scenario(t)
			if out.err != nil || out.seen[failed.shows] == 0 {
				t.Errorf("the scenario ends with %v; want no violation, and %q\n%s", out.err, failed.shows, out.log)
			}

			if tiertest.Race || testing.Short() {
				return
			}
			for _, seed := range failed.seeds {
				if out := failed.replay(t, seed); out.err != nil {
					t.Errorf("seed %d: %v\n%s", seed, out.err, out.log)
				}
			}
		})
	}
}

func replayUpgrades(t *testing.T, seed uint64) outcome { return Sim{Seed: seed}.run(t) }

func replayRoles(t *testing.T, seed uint64) outcome {
	d, members := defectOf(seed)
	return simulateRoles(t, Sim{Seed: seed, Members: members}, d, "")
}

func replayFleet(t *testing.T, seed uint64) (out outcome) {
	t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { out = simulateFleet(t, seed, nil) })
	return out
}

// scripted returns the scenario in which scripts change a calm cluster with that many members. Its operator begins once
// the simulation has ended all delays, which would cut short those of a script.
func scripted(members int, scripts ...func(*world)) func(*testing.T) outcome {
	awaitCalm := func(w *world) {
		w.rolledBackMidRun = true // so that the operator does not do that at random

		next := w.operatorCommand
		w.operatorCommand = func(run runstate.Run) string {
			if !w.calm {
				return ""
			}
			return next(run)
		}
	}
	return func(t *testing.T) outcome {
		return Sim{Seed: 1, Members: members, Calm: true}.run(t, slices.Concat(scripts, []func(*world){awaitCalm})...)
	}
}

// scriptedMaintenance returns the scenario in which script changes a calm cluster with the hooks of maintenance. The
// script ends the simulation.
func scriptedMaintenance(members int, script func(*world)) func(*testing.T) outcome {
	return func(t *testing.T) outcome {
		return Sim{Seed: 1, Members: members, Calm: true, Maintenance: true}.run(t, func(w *world) {
			w.rolledBackMidRun = true
			w.exam.taken = true
			script(w)
		})
	}
}

// once calls do before the first step at which due reports true.
func (w *world) once(due func() bool, do func()) {
	earlier := w.onStep
	done := false
	w.onStep = func() {
		if earlier != nil {
			earlier()
		}
		if !done && due() {
			done = true
			do()
		}
	}
}

// onTrial returns a machine that serves with a binary on trial, or nil.
func (w *world) onTrial() *machine {
	for _, m := range w.alive() {
		if m.trial.on && m.proc.serves {
			return m
		}
	}
	return nil
}

const hungAfterDrain = "a read hangs after the drain"

// hangAfterDrain delays the first read of a drained server until its permission has expired.
func hangAfterDrain(w *world) {
	w.onCall = func(o *op) {
		if o.what == "load" && o.p.drained > 0 && w.seen[hungAfterDrain] == 0 {
			w.seen[hungAfterDrain]++
			o.notBefore = time.Now().Add(restartLease + 2*time.Second)
		}
	}
}

// abandonBadTrial cancels the run during its first trial, whose binary never becomes ready. The operator then starts
// another run, which waits for that trial.
func abandonBadTrial(w *world) {
	w.once(func() bool { return w.onTrial() != nil }, func() {
		m := w.onTrial()
		m.trial.bad = true
		w.later(2*election, "cancel", func() { w.ask(m.proc, "unstage", func() {}) })
	})
}

// rollBackNextVersion has the operator give up on a release at its first trial, install the next, and roll that back.
func rollBackNextVersion(w *world) {
	w.once(func() bool { return w.onTrial() != nil }, func() { w.target++ })

	rollBackEachRun(w)
}

// rollBackEachRun has the operator roll back every finished run, until a rollback has finished.
func rollBackEachRun(w *world) {
	next := w.operatorCommand
	w.operatorCommand = func(run runstate.Run) string {
		if run.Status == tracking.Finished && w.seen["gone back"] == 0 {
			return "rollback"
		}
		return next(run)
	}
}

// abandonBadRollback has the operator roll back an upgrade, and give up on that at its trial, in which the binary never
// becomes ready. The operator then installs the next version, and rolls that back.
func abandonBadRollback(w *world) {
	w.once(func() bool { return w.run.Kind == tracking.KindRollback && w.onTrial() != nil }, func() {
		m := w.onTrial()
		m.trial.bad = true
		w.target++
		w.later(2*election, "cancel", func() { w.ask(m.proc, "unstage", func() {}) })
	})

	rollBackEachRun(w)
}

// abandonRollbackHalfway has the operator roll back an upgrade, and give up on that once a member has rolled back. The
// operator then installs the next version, and rolls that back.
func abandonRollbackHalfway(w *world) {
	w.once(func() bool { return w.run.Kind == tracking.KindRollback && w.onTrial() != nil }, func() {
		m := w.onTrial()
		w.target++
		w.later(2*election, "cancel", func() { w.ask(m.proc, "unstage", func() {}) })
	})

	rollBackEachRun(w)
}

// loseFirstRestore fails the first attempt to restore a previous binary.
func loseFirstRestore(w *world) {
	w.onCall = func(o *op) {
		if o.what == "restore" && w.seen["restore is lost"] == 0 {
			o.scripted = failBefore
		}
	}
}

// cancelAfterRollback cancels the run a few seconds after a member has rolled back, and holds up that member meanwhile.
func cancelAfterRollback(w *world) {
	w.onCall = func(o *op) {
		if resumes := o.p.m.rolledBackAt.Add(10 * time.Second); time.Now().Before(resumes) {
			o.notBefore = resumes
		}
	}
	w.once(func() bool { return w.seen["program is put back"] > 0 }, func() {
		w.later(5*time.Second, "cancel", func() { w.ask(w.machines[w.leader()].proc, "unstage", func() {}) })
	})
}

const crashedAtLimit = "a first crash as the leader reaches the limit"

// crashBeforeLeading kills the first upgraded member, which will lead next, until one more crash rolls it back. The
// operator overrules the alarm.
func crashBeforeLeading(w *world) {
	m := w.machines["m2"]
	for earlier := range startLimit - 1 {
		upgradedAndWell := func() bool {
			return m.boots == 2+earlier && m.proc != nil && m.proc.serves && !m.trial.on && m.journalHas(`"running":true`)
		}
		w.once(upgradedAndWell, func() {
			m.proc.die("killed")
			w.superviseLocked(m)
		})
	}
	w.once(func() bool { return m.journalHas("the last time as the leader") }, func() { w.seen[crashedAtLimit]++ })

	next := w.operatorCommand
	w.operatorCommand = func(run runstate.Run) string {
		if run.Status == tracking.Working && run.Wish == tracking.Pause {
			return "resume"
		}
		return next(run)
	}
}

// deposeDuringTakeover moves leadership while the first coordinator writes its takeover. That member is downloading the
// archive, and the download reads the new membership first.
func deposeDuringTakeover(w *world) {
	leader := w.machines["m1"].proc
	w.operatorCommand = func(runstate.Run) string {
		w.operatorCommand = w.nextCommand
		w.ask(w.machines["m2"].proc, "stage", func() {})
		return ""
	}

	w.onCall = func(o *op) {
		switch {
		case w.run.Takeover > 0:
		case o.p != leader:
			if o.who == "" && o.what == "swap" && o.key == runstate.KeyRun {
				o.notBefore = time.Now().Add(5 * time.Second)
			}
		case o.by == leader.loop && o.what == "swap" && o.key == runstate.KeyRun:
			o.notBefore = time.Now().Add(3 * time.Second)
			w.cluster.Lead("m3")
		case o.by != leader.loop && o.what == "members":
			o.notBefore = time.Now().Add(time.Second)
		}
	}
}

// withoutRandomFaults keeps a simulation in its phase of faults until a run has ended, but injects none.
func withoutRandomFaults(w *world) {
	w.faultProfile = faultProfile{memberTimeout: w.memberTimeout, faultsLeft: 1, promptSupervisor: true}
}

// leadAfterFailedRun fails a run at its second member. The first then leads until it has raised the alarm, and the
// operator retries only after that.
func leadAfterFailedRun(w *world) {
	w.once(func() bool { return w.onTrial() == w.machines["m3"] }, func() { w.onTrial().trial.bad = true })

	elected := false
	next := w.operatorCommand
	w.operatorCommand = func(run runstate.Run) string {
		if run.Status != tracking.Failed || run.RetryOf != "" || w.calm {
			return next(run)
		}

		switch {
		case run.Analyzed().Alarm != "":
			w.endFaults()
			w.calmAt = time.Now()
			w.deadline = w.calmAt.Add(w.maxRunTime())
		case !elected:
			elected = true
			w.cluster.Lead("m2")
		}
		return ""
	}
}

// retryBesideStaleLoop holds up a member between its claim and the preparation of its binary, until the run has failed
// and that member has begun the retry.
func retryBesideStaleLoop(w *world) {
	slow := w.machines["m2"].proc
	w.onCall = func(o *op) {
		if o.p == slow && o.who == "" && o.what == "members" && slow.hasClaimed() && w.run.RetryOf == "" {
			o.notBefore = time.Now().Add(time.Hour)
		}
	}
	w.once(func() bool { return w.run.Status == tracking.Failed }, func() {
		w.ask(slow, "retry", func() {})
		w.later(time.Millisecond, "goes on", func() {
			for _, o := range w.ops {
				o.notBefore = time.Time{}
			}
		})
	})
}

// busyAtFirst keeps the first member of an upgrade busy until another has its turn.
func busyAtFirst(w *world) {
	w.machines["m2"].busy = true
	w.once(func() bool { return w.run.Turn("m3") != nil }, func() { w.over = true })
}

const yesAfterCancel = "a yes arrives after its reservation was cancelled"

// cancelDuringSecondYes stops a drained server that cannot record its stop, and so stays drained. A second caller then
// reads that reservation, and an operator cancels it before the answer arrives.
func cancelDuringSecondYes(w *world) {
	m := w.machines["m1"]
	w.outage = true
	w.onCall = func(o *op) {
		if o.p.terminating && o.what == "swap" {
			o.notBefore = time.Now().Add(time.Minute)
		}
		if strings.HasPrefix(o.who, "drain") && w.seen[staysDrained] > 0 {
			o.notBefore = time.Now().Add(time.Second)
		}
	}

	w.once(func() bool { return w.run.Status == tracking.Finished }, func() {
		w.drain(m, func() {
			m.calling = false
			w.stopServer(m, requestedStop)
		})
	})
	w.once(func() bool { return w.seen[staysDrained] > 0 && m.proc.serves }, func() {
		w.later(2500*time.Millisecond, "cancel", func() { w.ask(m.proc, "unstage", func() {}) })
		w.drain(m, func() {
			if !w.run.Restart.InProgress() {
				w.seen[yesAfterCancel]++
			}
			w.over = true
		})
	})
}

// crashAfterRollback rolls back a server, and kills it until it has returned to the newer binary.
func crashAfterRollback(w *world) {
	m := w.machines["m1"]
	w.operatorCommand = func(run runstate.Run) string {
		switch {
		case run.Kind == tracking.KindRollback && run.Status == tracking.Failed:
			w.over = true
		case run.Status != tracking.Finished:
			return w.nextCommand(run)
		case run.Kind != tracking.KindRollback:
			return "rollback"
		case m.proc != nil && m.proc.version == versions[0] && m.journalHas(`"running":true`):
			m.proc.die("killed")
			w.superviseLocked(m)
		}
		return ""
	}
}

// electFailedLeaderWhenDrained elects the member that has failed as the leader, when it has drained for the rollback.
// Its control loop is slow to notice.
func electFailedLeaderWhenDrained(w *world) {
	elected := false
	w.onCall = func(o *op) {
		inRollback := w.run.Kind == tracking.KindRollback && o.p.m.name == "m2"
		if inRollback && !elected && o.by == o.p.loop && o.p.drained > 0 {
			elected = true
			o.notBefore = time.Now().Add(3 * time.Second)
			w.cluster.Lead("m2")
		}
	}
}

// rollBackAtStalledMember lets an upgrade fail because its first member has stalled, and asks that one for the rollback.
func rollBackAtStalledMember(w *world) {
	next := w.operatorCommand
	w.operatorCommand = func(run runstate.Run) string {
		if run.Kind == tracking.KindRollback || run.Started.IsZero() {
			return next(run)
		}
		if run.Status == tracking.Failed && w.rollbacks == 0 {
			w.operateOn(w.machines["m2"], "rollback")
		}
		return ""
	}
}

// loseRollback has a fleet upgrade and roll back, and then reverts its database to the middle of that rollback.
func loseRollback(f *fleetSim) {
	f.bad = ""
	f.faultsLeft = 0
	f.goals = []string{versions[1], rollback}

	var restore func()
	var backedUp runstate.Run
	f.onSwap = func() {
		if f.run.Kind != tracking.KindRollback || f.losses > 0 {
			return
		}

		switch {
		case restore == nil && len(f.run.Turns) > 0:
			restore = f.backend.Backup()
			backedUp = f.run
		case f.run.Status == tracking.Finished && f.activeFaults == 0:
			f.until(5*time.Second, func() { f.loseCommits(restore, backedUp) })
		}
	}
}

const restartedAfterRace = "simultaneous requests begin a rolling restart"

// requestRestartsAtOnce asks every member of a calm fleet for a rolling restart at the same moment. Each of them
// consults the others, which write all their answers to one key of the record.
func requestRestartsAtOnce(f *fleetSim) {
	f.bad = ""
	f.faultsLeft = 0
	f.goals = nil
	f.size = 5
	f.slowest = 150 * time.Millisecond // so that the writes overlap

	f.until(time.Minute, func() {
		for _, s := range f.serversWhere((*server).answers) {
			f.requestRestart(s.proc)
		}
		f.until(30*time.Second, func() {
			if f.run.Restart != nil {
				f.note("", restartedAfterRace)
			}
		})
	})
}
