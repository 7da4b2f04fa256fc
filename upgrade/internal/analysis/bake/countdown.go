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
	toSave := m.collectSpent(bake, elapsed, inRun)

	expires := time.Now().Add(bake.Time + limits.MaxDowntime).UTC()
	serving := m.c.Started.Observed() && !m.leaving()
	m.edit(bake, func(b *journal.Bake) {
		// If the next start finds Running still set, it counts a crash.
		if serving && b.CountsEveryExit() && !m.c.Started.Ending() {
			b.Running = true
		}

		// Lapses, the latest end of the observation, is fixed while a bake time counts down. During the run and in a
		// watch, it is postponed once a minute.
		expiryMoves := inRun || b.IsWatch()
		if expiryMoves && expires.Sub(b.Lapses) > time.Minute {
			b.Lapses = expires
		}

		if inRun && !b.IsWatch() { // the whole bake time is still ahead
			b.Left = b.Time
		} else {
			b.Left -= toSave
		}
	})
}

// collectSpent adds elapsed to the time that is kept in memory until it is worth a write to the journal. It returns
// that time once it is, and otherwise 0. inRun means that the upgrade is still in progress, so that no time counts yet.
func (m *Monitor) collectSpent(bake journal.Bake, elapsed time.Duration, inRun bool) (toSave time.Duration) {
	saveAfter := min(bake.Time/10, time.Minute)
	if bake.IsWatch() {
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

// finish ends the bake time and logs its result, or ends the observation if bake is a watch.
func (m *Monitor) finish(bake journal.Bake) {
	if bake.Run != "" && !bake.IsWatch() {
		m.logResult(bake)
	}

	m.edit(bake, func(b *journal.Bake) {
		switch {
		case b.Failed == "" && !b.IsWatch():
			// The bake time has passed, and a watch follows. In a watch, Time is zero, and Left is the negative of the
			// time since the run.
			b.Left = min(b.Left, 0) - b.Time
			b.Time = 0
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
