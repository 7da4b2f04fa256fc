package guard

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Observed reports whether this process is the server, and its binary is in the observation that follows acceptance.
func (s *Started) Observed() bool {
	return !s.duplicate && s.Journal.Now().Bake.Watches(s.Identity.Version)
}

// IsServer reports whether this process is the server, rather than a duplicate started during the observation.
func (s *Started) IsServer() bool { return !s.duplicate }

// Ending reports whether this process was asked to shut down.
func (s *Started) Ending() bool { return s.ending.Load() }

// startServing handles the start of a binary that is not on trial. During the observation, it counts
// a crash of the preceding process, if there was one, and rolls back when the limit is reached. It reports whether the
// start was recorded in the journal.
func (s *Started) startServing() (bool, error) {
	if err := s.countApplyCrash(); err != nil {
		return false, err
	}

	state := s.Journal.Now()
	observed := state.Bake.Watches(s.Identity.Version) && state.Bakes()
	if !observed {
		// This binary may have been restored in place of a failed release. Its starts are then counted separately.
		return s.startRestored()
	}

	// If another process runs this binary, this start is a duplicate and indicates no crash. A hand-over is the
	// exception, because it starts the new server beside the old one.
	s.duplicate = s.Lock.Besides() && !s.startedByHandOver()
	if s.duplicate {
		return false, nil
	}

	handleStops := s.interceptStop()
	err := s.countObservedStart(state.Bake)
	handleStops()
	if err != nil {
		return false, fmt.Errorf("upgrade: count this start: %w", err)
	}

	// FailBake returns a reason only if the binary has crashed too often, and a rollback has begun in the journal.
	why, err := s.FailBake(context.Background())
	if why.Why != "" {
		return true, s.restoreAndRestart(why)
	}
	return true, err
}

// startedByHandOver reports whether a hand-over has started this process, and its parent is still the same.
func (s *Started) startedByHandOver() bool {
	return strings.HasPrefix(s.waits, strconv.Itoa(s.Parent())+":")
}

// countObservedStart records that this process is now the observed server, and counts the exit of the preceding one if
// that was unannounced. It does nothing if Probe has done so already.
func (s *Started) countObservedStart(bake journal.Bake) error {
	if s.countedEarly {
		return nil
	}

	// An exec by the application itself is no crash, but leaves its watchdog behind.
	isExec := s.isExecOf(bake.Process)
	if isExec {
		// A witness is a watchdog that only notes how the server exits.
		stopWatchdog(cmp.Or(bake.WatchdogPID, bake.WitnessPID))
	}

	exit := s.lastExit(bake)
	return s.Journal.Note(func(j *journal.Journal) {
		if j.Bake.Running && !isExec { // Running is still set if the preceding process did not announce its exit
			j.Bake.CountExit(exit)
		}
		j.Bake.Killed = false // a kill by put-back concerns only the preceding process
		j.Bake.Process = s.ProcessID

		if countsExitFromStart(&j.Bake) {
			j.Bake.Running = true // a crash of this process counts even before the process has become healthy
		}
		s.forgetUnrelatedWatchdog(&j.Bake)
	})
}

// countsExitFromStart reports whether an exit counts as a crash even before the process has become healthy. After a
// requested stop it normally does not, because the start may fail for a changed setting.
func countsExitFromStart(bake *journal.Bake) bool {
	return bake.Recovering || bake.CountsEveryExit()
}

// forgetUnrelatedWatchdog removes the recorded watchdog from bake, unless it monitors this process.
func (s *Started) forgetUnrelatedWatchdog(bake *journal.Bake) {
	if !s.Watchdog.Is(bake.WatchdogPID) {
		bake.WatchdogPID = 0
		bake.WitnessPID = 0
	}
}

// ExpectExit records that this process is exiting on request, if its crashes are being counted after an upgrade or
// rollback. If that write fails, the exit counts as a crash.
func (s *Started) ExpectExit() {
	setback := s.Journal.Now().Setback
	if s.Observed() {
		_ = s.Journal.Edit(func(j *journal.Journal) {
			j.Bake.Running = false
			j.Bake.Recovering = false
		})
		return
	}

	s.uncountRestoredStart()

	// After a rollback for crashes, those of the restored binary are counted too.
	if setback.Monitors(s.Identity.Version, journal.Crashes) && setback.Process == s.ProcessID {
		_ = s.Journal.Edit(func(j *journal.Journal) { j.Setback.Running = false })
	}
}

// ExcuseNextStart keeps failures of the following processes from counting in a bake time: see journal.Bake.Restarted.
// It does not if crashes have already raised the alarm. Call undo if this process keeps serving.
func (s *Started) ExcuseNextStart() (undo func()) {
	bake := s.Journal.Now().Bake
	failuresCount := s.Observed() && bake.CountsEveryExit()
	if !failuresCount || bake.Crashing {
		return func() {}
	}

	// If a write fails, the failures count, which is the safe side.
	_ = s.Journal.Edit(func(j *journal.Journal) { j.Bake.Restarted = s.BootID })
	return func() {
		_ = s.Journal.Note(func(j *journal.Journal) { j.Bake.Restarted = "" })
	}
}

// RunEnds is called when the application has ended Run. If the application does not report stop requests, RunEnds
// assumes such a request, so that the exit does not count in a watch, whatever its status.
func (s *Started) RunEnds() {
	if s.reportsStops.Load() {
		return
	}

	inWatch := s.Observed() && s.Journal.Now().Bake.IsWatch()
	simulated := s.Process.Start != nil
	if inWatch && !simulated {
		s.AskedToEnd()
	}
}
