package bake

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// countDown subtracts elapsed from the remaining time of the observation, and occasionally saves the result in the
// journal. While the upgrade is still in progress, the remaining time does not decrease.
func (m *Monitor) countDown(bake journal.Bake, elapsed time.Duration) {
	inRun := m.runInProgress(bake)
	toSave := m.collectSpent(bake, elapsed, inRun) // 0 until enough time has passed to be worth a write

	latestEnd := time.Now().Add(bake.Time + limits.MaxDowntime).UTC() // holds even if the server is down from now on
	serving := m.c.Started.Observed() && !m.leaving()
	m.edit(bake, func(b *journal.Bake) {
		// If the next start finds Running still set, it counts a crash.
		if serving && b.CountsEveryExit() && !m.c.Started.Ending() {
			b.Running = true
		}

		// No observation may expire during the upgrade. A watch, which is an observation without a bake time, also
		// must not expire while the server is up.
		if inRun || b.IsWatch() {
			postponeLapse(b, latestEnd)
		}

		if inRun && !b.IsWatch() {
			b.Left = b.Time // the bake time begins only after the upgrade, so all of it is left
		} else {
			b.Left -= toSave // the upgrade is over, or this is a watch
		}
	})
}

// postponeLapse moves the latest end of the observation b to newEnd. To limit writes to the journal, it does so only in
// steps of more than a minute.
func postponeLapse(b *journal.Bake, newEnd time.Time) {
	if newEnd.Sub(b.Lapses) > time.Minute {
		b.Lapses = newEnd
	}
}

// collectSpent accumulates elapsed in memory, to limit writes to the journal. Once the sum is worth a write, it returns
// the sum and starts again; until then it returns 0. No time counts while inRun, that is, during the upgrade.
func (m *Monitor) collectSpent(bake journal.Bake, elapsed time.Duration, inRun bool) (toSave time.Duration) {
	saveAfter := min(bake.Time/10, time.Minute)
	if bake.IsWatch() { // a watch has a Time of zero, which would cause a write on every tick
		saveAfter = time.Minute
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if inRun {
		m.spent = 0
		return 0
	}

	m.spent += elapsed
	if m.spent < saveAfter {
		return 0
	}
	toSave = m.spent
	m.spent = 0
	return toSave
}

// runInProgress reports whether the run that installed the binary of bake has yet to end.
func (m *Monitor) runInProgress(bake journal.Bake) bool {
	if bake.IsWatch() { // the control loop notes the end of its run
		return !bake.Observation().Late
	}

	run := m.c.LastRun()
	return run.Chain() == bake.Run && run.Status == tracking.Working
}

// resetSpent discards the time that countDown has not saved yet.
func (m *Monitor) resetSpent() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spent = 0
}

// upToDate returns bake with the time subtracted that has passed since it was saved.
func (m *Monitor) upToDate(bake journal.Bake) journal.Bake {
	m.mu.Lock()
	defer m.mu.Unlock()
	bake.Left -= m.spent
	return bake
}

// adjustForClockStep postpones the expiry of the bake time by any forward step of the wall clock, so that a clock jump
// does not end the monitoring early. It returns the sum of all steps so far, which the next call takes as before.
func (m *Monitor) adjustForClockStep(before time.Duration) (total time.Duration) {
	total = m.c.Started.Clock.Stepped()
	step := total - before

	bake := m.bake()
	if step > time.Second && bake.Run != "" {
		m.edit(bake, func(b *journal.Bake) { b.Lapses = b.Lapses.Add(step) })
		m.c.Record.Wake() // the watchdog may have exited since the step
	}
	return total
}

// finish ends the current phase of the observation: either the bake time, whose result it logs, or the watch, which is
// the phase without a bake time.
func (m *Monitor) finish(bake journal.Bake) {
	if bake.Run != "" && !bake.IsWatch() {
		m.logResult(bake)
	}

	m.edit(bake, func(b *journal.Bake) {
		switch {
		case b.Failed == "" && !b.IsWatch():
			turnIntoWatch(b) // the bake time has passed without a rollback
		case b.Failed == "" && b.Crashes == 0:
			// The watch has ended with nothing to report.
			*b = journal.Bake{}
		default:
			// A failure, and the number of crashes, stay in the journal until the next upgrade.
			b.Over = true
		}
	})
	m.resetSpent()
	m.c.Record.Wake()
}

// turnIntoWatch changes b from a completed bake time into the watch that follows it. A watch is marked by a Time of
// zero, and its Left is the time since the run, negated.
func turnIntoWatch(b *journal.Bake) {
	b.Left = min(b.Left, 0) - b.Time
	b.Time = 0
}

// logResult logs how a bake time has ended, unless this member has rolled back with an alarm.
func (m *Monitor) logResult(bake journal.Bake) {
	switch {
	case bake.Alarm == "" && !bake.Crashing:
		m.c.Log.Info("bake.passed", "run", bake.Run, "version", bake.Version, "crashes", bake.Crashes)
	case bake.Failed == "":
		m.c.Log.Warn("the bake time has ended with an alarm",
			"run", bake.Run, "version", bake.Version, "alarm", bake.Alarm)
	}
}
