package guard

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// BegunEnv informs Boot that Probe has counted this start. Its value is the PID. Boot removes it.
const BegunEnv = "LEADERLAST_BEGUN"

// probeLock holds the lock on the binary from Probe until Boot takes it over. Without this reference, the garbage
// collector would close the lock.
var probeLock atomic.Pointer[sysinfo.ProgramLock]

// countedByProbe reports whether upgrade.Probe has already recorded this start in the journal at the top of main, so
// that Boot does not count it twice.
func countedByProbe() bool { return startup.Getenv(BegunEnv) == strconv.Itoa(os.Getpid()) }

// Begin counts the start of a binary on trial at the top of main, and rolls back if the limit is reached. upgrade.Probe
// calls it. Without it, a binary that exits or hangs before Boot, while reading flags or configuration, would be
// restarted forever.
//
// Begin counts nothing if a watchdog or the old process of a hand-over monitors this start. It leaves errors for Boot
// to report.
func Begin(id Identity, back RestoreFunc) {
	finishRollback(id, back)

	location, state, guarded := guardedStart(os.Args)
	if !guarded {
		return
	}

	captureCrashOutput(location, &state)

	program, err := binfile.Find()
	if err != nil {
		return
	}
	untilBoot.begin(program)

	// Count this start, unless that is done already or is left to another process.
	if !countedByProbe() && !MonitoredExternally() {
		s := NewStarted(id)
		s.Back = back
		s.ProcessID = processID()
		s.Lock, _ = sysinfo.Hold(program)
		sysinfo.AwaitStart(program)
		s.BeginAs(program) // if this counts the start, countedByProbe is true from now on
	}

	// Only the server may change the record of stops. A process that is still neither counted nor monitored may be a
	// second process beside the server.
	isServer := countedByProbe() || MonitoredExternally()
	if isServer {
		crashlog.ForgetStop(location, 0) // a recorded stop is that of the preceding process
		crashlog.MarkStops(location)
	}
}

// captureCrashOutput starts or ends the recording of crash output for the binary at location, as its journal requires.
func captureCrashOutput(location binfile.Program, state *journal.Journal) {
	trace := crashlog.Trace{Program: location, Run: state.Run}
	switch {
	case state.Phase == journal.PhaseReturning: // the trial has failed
		trace.End()
	case !state.Idle(): // a turn or trial is in progress
		trace.Start()
	case state.Bake.Active(): // the accepted binary is observed
		crashlog.CatchPanics(location)
	}
}

// MonitoredExternally reports whether a watchdog or the old process of a hand-over monitors this process. It ignores
// environment variables that were meant for another process.
func MonitoredExternally() bool {
	// WaitsEnv begins with the PID of its recipient's parent.
	parentPID, _, _ := strings.Cut(startup.Getenv(WaitsEnv), ":")
	if parentPID == strconv.Itoa(os.Getppid()) {
		return true
	}

	// WatchdogEnv ends with the PID of its recipient.
	link := startup.Getenv(WatchdogEnv)
	serverPID := link[strings.LastIndexByte(link, ':')+1:]
	return serverPID == strconv.Itoa(os.Getpid())
}

// guardedStart loads the running binary's journal, and reports whether a start with args must be counted: it is the
// server, and is on trial or monitored for crashes. Without a journal, which is the common case, no other file is read.
// location has only the binary's path.
func guardedStart(args []string) (location binfile.Program, state journal.Journal, guarded bool) {
	path, err := os.Executable()
	if err != nil {
		return location, state, false
	}
	location.Path, err = filepath.EvalSymlinks(path)
	if err != nil {
		return location, state, false
	}
	state, err = journal.Load(location)
	if err != nil {
		return location, state, false
	}

	onTrial := !state.Confirmed && state.Guard.OfServer(args)
	restoredOnTrial := state.RestoredTrialOf(args)
	observed := state.Bake.OfServer(args)
	// After a rollback for crashes, the previous binary is monitored to see whether it crashes too.
	mayRelapse := state.Setback.Symptom == journal.Crashes && state.LastGuard.OfServer(args)
	return location, state, onTrial || restoredOnTrial || observed || mayRelapse
}

// BeginAs counts this start of the binary p in the journal, so that repeated crashes lead to a rollback. If the binary
// is not being monitored, it closes p and its lock. Tests call it instead of Begin.
func (s *Started) BeginAs(p binfile.Program) {
	s.Program = p
	if !s.countEarly() {
		// Boot opens and locks the binary again.
		s.Lock.Close()
		p.Close()
		return
	}

	// Leave the lock to Boot, and keep it from counting this start again.
	probeLock.Store(s.Lock)
	startup.Setenv(BegunEnv, strconv.Itoa(os.Getpid()))

	if s.RestoredOnTrial() {
		limit := s.Journal.Now().RestoredLimits().Confirm
		time.AfterFunc(limit, func() { s.restoredStartupTimeout(limit) })
	}
}

// countEarly counts this start in the journal before Boot, so that even a binary that crashes while reading its flags
// is rolled back in the end. If a rollback is already due, countEarly performs it. It reports whether the start was
// counted.
func (s *Started) countEarly() bool {
	state, err := s.Journal.Open(s.Program)
	if err != nil {
		return false
	}
	const unfit = false // Boot performs the self-check
	found, err := s.Look(state, unfit)
	if err != nil {
		return false
	}

	switch found.Recovery() {
	case journal.StartServes:
		counted, _ := s.startServing()
		return counted

	case journal.StartRolledBack:
		counted, _ := s.startRestored()
		return counted

	case journal.StartOnTrial:
		if s.countTrialStart() != nil {
			return false
		}
		if state.Guard != nil { // nil without automatic rollback
			limit := state.Guard.Confirm
			time.AfterFunc(limit, func() { s.startupTimeout(limit) })
		}
		return true

	case journal.StartRollsBack:
		_ = s.restoreAndRestart(s.failureOf(state, "")) // Boot tries again, and reports the error
	}
	return false
}

// countTrialStart durably adds this start to the count of short-lived starts that triggers a rollback, unless Probe
// already has.
func (s *Started) countTrialStart() error {
	if s.countedEarly {
		return nil
	}
	if err := s.Journal.Count(); err != nil {
		return fmt.Errorf("upgrade: count this start: %w", err)
	}
	return nil
}

// startupTimeout runs when limit has expired, and rolls back the binary if it has not reached Boot.
func (s *Started) startupTimeout(limit time.Duration) {
	reachedBoot := !countedByProbe() // Boot removes BegunEnv
	if reachedBoot || s.checkRollback() != nil {
		return
	}
	_ = s.rollBack(journal.CauseUnready.Failure("did not become ready within %v%s", limit, MoreTime))
}

// markSurvived records that this start has outlived StartTime or was asked to stop. The first call removes the start
// from the count of short-lived starts, and every call adds to the binary's total unhealthy time. stopped is zero,
// unless the binary was stopped long after it should have become healthy.
func (s *Started) markSurvived(stopped journal.Failure) {
	state := s.Journal.Now()
	if s.UpgradedFrom == "" || state.Confirmed {
		return
	}

	s.noteIsolation() // record how long the binary has run without ever reaching its fleet's database

	firstCall, unhealthy := s.Trial.takeUnhealthyTime(state.Guard, s.At, time.Now())
	hasNews := firstCall || unhealthy != 0 || stopped.Why != ""
	if !hasNews {
		return
	}

	// If the write fails, this start stays counted, and the binary may be rolled back one start early.
	_ = s.Journal.Edit(func(j *journal.Journal) {
		if firstCall {
			j.Starts = max(0, j.Starts-1)
		}
		j.Unhealthy += unhealthy
		failNextStartIfOverdue(j, stopped)
	})
}

// failNextStartIfOverdue makes the next start roll back if stopped holds a failure, or the binary has been unhealthy
// for too long. The total of all starts counts, since each may be stopped before its own deadline.
func failNextStartIfOverdue(j *journal.Journal, stopped journal.Failure) {
	switch {
	case j.Guard == nil:
		// There is no automatic rollback.
	case stopped.Why != "":
		failNextStart(j, stopped)
	case j.Unhealthy >= j.Guard.Confirm:
		failNextStart(j, journal.CauseUnready.Failure(
			"was unhealthy for a total of %v during its trial%s", j.Unhealthy.Round(time.Second), MoreTime))
	}
}

// failNextStart makes the next start of the binary on trial roll back, by using up its allowed starts. It records why
// as the reason, unless j has one already. j must have a Guard.
func failNextStart(j *journal.Journal, why journal.Failure) {
	j.Starts = max(j.Starts, j.Guard.Limit)
	if j.Failure == (journal.Failure{}) {
		j.Failure = why
	}
}

// takeUnhealthyTime returns the time since the previous call, or since start, if the binary is currently failing its
// trial, and otherwise 0. Outages of the record are excluded. first reports whether this is the first call. The caller
// adds the time to the journal's total, which spans restarts.
func (t *trial) takeUnhealthyTime(g *journal.Guard, start, now time.Time) (first bool, unhealthy time.Duration) {
	failing := g != nil && t.verdict(*g, now).Why != ""

	t.mu.Lock()
	defer t.mu.Unlock()

	first = !t.survived
	t.survived = true

	elapsed := t.advanceTally(start, now)
	if !failing {
		return first, 0
	}
	return first, max(0, min(elapsed, g.Lasts)) // capped, since the process may have been frozen
}

// advanceTally returns the time from the previous call until now, without outages of the record. The first call
// measures from start. The caller holds t.mu.
func (t *trial) advanceTally(start, now time.Time) time.Duration {
	if t.tallied.IsZero() {
		t.tallied = start
	}
	outages := t.outages.total(now)
	elapsed := now.Sub(t.tallied) - (outages - t.outagesAtTallied)

	t.tallied = now
	t.outagesAtTallied = outages
	return elapsed
}
