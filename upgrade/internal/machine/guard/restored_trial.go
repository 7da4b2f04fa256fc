package guard

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A local rollback of an accepted binary assumes that the previous one can still start, although settings, flags and
// data may have changed since. This file has the trial that tests the assumption; see journal.Return.

// RestoredOnTrial reports whether this process is the server, and runs a restored binary that has yet to show that it
// can start.
func (s *Started) RestoredOnTrial() bool {
	restored := s.Journal.Now().Bake.Return
	return restored.OnTrial() && restored.Version == s.Identity.Version && !s.duplicate
}

// startRestored handles the start of a binary that a rollback may have restored. It counts the start for that binary's
// trial and for the excuse of the release, and returns to the accepted binary if no start is left. It reports whether
// the start is recorded in the journal.
func (s *Started) startRestored() (bool, error) {
	setback, mayRelapse := s.setbackForCrashes()
	if !mayRelapse && !s.RestoredOnTrial() {
		return false, nil
	}

	// If another server process runs this binary, this start indicates no failure.
	if s.Lock.Besides() {
		s.duplicate = s.RestoredOnTrial()
		return false, nil
	}

	handleStops := s.interceptStop()
	defer handleStops()
	if s.countedEarly {
		return true, nil // Probe has already recorded this start
	}

	if err := s.returnIfStartsAreSpent(); err != nil {
		return false, err
	}

	// If a write fails, this start is not counted.
	recorded := false
	if s.RestoredOnTrial() {
		recorded = s.countRestoredStart() == nil
	}
	if mayRelapse {
		recorded = s.recordStartAfterSetback(setback) || recorded
	}
	return recorded, nil
}

// returnIfStartsAreSpent starts the accepted binary in place of a restored one whose earlier starts have all failed.
// The error is that of a return that has begun.
func (s *Started) returnIfStartsAreSpent() error {
	state := s.Journal.Now()
	starts := state.Bake.Return.Starts
	spent := starts >= state.RestoredLimits().Limit
	if !s.RestoredOnTrial() || !spent || s.isExecOf(state.Bake.Process) {
		return nil
	}

	why := journal.CauseStartLimit.Failure("exited %d times at its start", starts)
	if s.FailRestored(context.Background(), why) != nil {
		return nil // this binary is the only one left to try
	}
	return s.restoreAndRestart(why)
}

// countRestoredStart records this process in the trial of the restored binary. An exec by the application itself is no
// further start, but leaves behind a watchdog that holds its ports.
func (s *Started) countRestoredStart() error {
	bake := s.Journal.Now().Bake
	isExec := s.isExecOf(bake.Process)
	if isExec && !s.Watchdog.Is(bake.WatchdogPID) {
		stopWatchdog(bake.WatchdogPID)
	}

	watchdogPID := s.Watchdog.pid()
	return s.Journal.Note(func(j *journal.Journal) {
		if !isExec {
			j.Bake.Return.Starts++
		}
		j.Bake.Process = s.ProcessID
		j.Bake.WatchdogPID = watchdogPID
	})
}

// uncountRestoredStart keeps the exit of this process, which was requested, from counting in the trial of a restored
// binary. It still counts if the binary should have been ready long ago, as when a liveness probe stops it.
func (s *Started) uncountRestoredStart() {
	if !s.RestoredOnTrial() || s.uncounted.Swap(true) {
		return
	}

	now := time.Now()
	limits := s.Journal.Now().RestoredLimits()
	overdue := now.Sub(s.At)-s.Trial.outageTotal(now) >= overdueAfter(limits)
	failing := overdue && s.Trial.fault(limits, now).Why != ""
	if failing && s.majorityReachable(limits.Others) { // without the other voters, it may be unable to become ready
		return
	}

	_ = s.Journal.Edit(func(j *journal.Journal) { j.Bake.Return.Starts = max(0, j.Bake.Return.Starts-1) })
}

// restoredStartupTimeout runs when limit has expired, and replaces a restored binary that has not reached Boot.
func (s *Started) restoredStartupTimeout(limit time.Duration) {
	reachedBoot := !countedByProbe() // Boot removes BegunEnv
	if !reachedBoot {
		s.returnFromRunning(journal.CauseUnready.Failure("did not become ready within %v", limit))
	}
}

// watchRestored replaces the restored binary if it is unhealthy after the deadline of its trial. It returns when that
// trial is over.
func (s *Started) watchRestored() {
	limits := s.Journal.Now().RestoredLimits()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	for s.RestoredOnTrial() && !s.Ending() {
		s.Watchdog.Say(MsgExtend) // this process enforces the deadline, unless it is frozen

		now := time.Now()
		overdue := now.After(s.Trial.deadline(limits, s.At, now))
		fault := s.Trial.fault(limits, now)
		if overdue && fault.Why != "" {
			s.returnFromRunning(fault.Reword("%s, %v after its start", fault.Why, limits.Confirm))
			return
		}

		select {
		case <-ticker.C:
		case <-s.Trial.Over:
			return
		case <-s.Process.Gone:
			return
		}
	}
}

// returnFromRunning replaces this process, whose restored binary has failed with why, by the accepted binary. It
// returns only on failure.
func (s *Started) returnFromRunning(why journal.Failure) {
	err := s.FailRestored(context.Background(), why)
	if err == nil {
		err = s.restoreAndRestart(why)
	}
	if server := s.Trial.server(); server != nil {
		server.Log.Error("this restored binary has failed, and the newer one could not be started", "error", err)
	}
}

// JudgeRestored records the result of a health check of the restored binary on trial. The zero Failure means healthy.
// Once the binary has stayed healthy for MinHealthy, its trial ends.
func (s *Started) JudgeRestored(problem journal.Failure) {
	now := time.Now()
	s.Trial.Judged(now, problem)
	minHealthy := s.Journal.Now().RestoredLimits().MinHealthy

	s.Trial.mu.Lock()
	passed := s.Trial.hasStayedHealthy(minHealthy, now)
	s.Trial.mu.Unlock()

	if passed {
		s.KeepRestored()
	}
}

// KeepRestored ends the trial of a restored binary, if there is one, so that the machine no longer returns from it. If
// the journal cannot be written, the next start continues the trial.
func (s *Started) KeepRestored() {
	if s.Journal.Now().Bake.Return.OnTrial() {
		_ = s.Journal.Note((*journal.Journal).EndRestoredTrial)
	}
}
