package guard

import (
	"cmp"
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
	at, j, guarded := guardedStart(os.Args)
	if !guarded {
		return
	}
	trace := crashlog.Trace{Program: at, Run: j.Run}
	switch {
	case j.Phase == journal.PhaseReturning:
		trace.End()
	case !j.Idle():
		trace.Start()
	case j.Bake.Active():
		crashlog.CatchPanics(at)
	}
	p, err := binfile.Find()
	if err != nil {
		return
	}
	untilBoot.begin(p)
	if !countedByProbe() && !MonitoredExternally() {
		s := NewStarted(id)
		s.Back = back
		s.ProcessID = processID()
		s.Lock, _ = sysinfo.Hold(p)
		sysinfo.AwaitStart(p)
		s.BeginAs(p)
	}

	isServer := countedByProbe() || MonitoredExternally() // rather than a second process beside it
	if isServer {
		crashlog.ForgetStop(at, 0) // it concerned the preceding process
		crashlog.MarkStops(at)
	}
}

// MonitoredExternally reports whether a watchdog or the old process of a hand-over monitors this process. It ignores
// environment variables that were meant for another process.
func MonitoredExternally() bool {
	waits, _, _ := strings.Cut(startup.Getenv(WaitsEnv), ":")
	link := startup.Getenv(WatchdogEnv)
	return waits == strconv.Itoa(os.Getppid()) || link[strings.LastIndexByte(link, ':')+1:] == strconv.Itoa(os.Getpid())
}

// guardedStart loads the running binary's journal, and reports whether a start with args must be counted: it is the
// server, and is on trial or monitored for crashes. Without a journal, which is the common case, no other file is read.
func guardedStart(args []string) (p binfile.Program, j journal.Journal, guarded bool) {
	path, err := os.Executable()
	if err == nil {
		p.Path, err = filepath.EvalSymlinks(path)
	}
	if err == nil {
		j, err = journal.Load(p)
	}
	// After a rollback for crashes, the previous binary is monitored to see whether it crashes too.
	relapse := j.Setback.Symptom == journal.Crashes && j.LastGuard.OfServer(args)
	return p, j, err == nil && (!j.Confirmed && j.Guard.OfServer(args) || j.Bake.OfServer(args) || relapse)
}

// BeginAs counts this start of the binary p in the journal, so that repeated crashes lead to a rollback. If the binary
// is not being monitored, it closes p and its lock. Tests call it instead of Begin.
func (s *Started) BeginAs(p binfile.Program) {
	s.Program = p
	if !s.countEarly() { // Boot opens and locks the binary again
		s.Lock.Close()
		p.Close()
	}
}

// countEarly counts this start in the journal before Boot, so that even a binary that crashes while reading its flags
// is rolled back in the end. If a rollback is already due, countEarly performs it. It reports whether the start was
// counted.
func (s *Started) countEarly() bool {
	j, err := s.Journal.Open(s.Program)
	if err != nil {
		return false
	}
	f, err := s.Look(j, false) // Boot performs the self-check
	if err != nil {
		return false
	}
	switch f.Recovery() {
	case journal.StartServes:
		if counted, _ := s.startServing(); !counted {
			return false
		}
	case journal.StartRolledBack:
		if !s.countRelapse() {
			return false
		}
	case journal.StartOnTrial:
		if s.count() != nil {
			return false
		}
		time.AfterFunc(j.Guard.Confirm, func() { s.startupTimeout(j.Guard.Confirm) })
	case journal.StartRollsBack:
		_ = s.restoreAndRestart(s.failureOf(j, "")) // Boot tries again, and reports the error
		return false
	default:
		return false
	}
	probeLock.Store(s.Lock)
	startup.Setenv(BegunEnv, strconv.Itoa(os.Getpid()))
	return true
}

// count durably adds this start to the count of short-lived starts that triggers a rollback, unless Probe already has.
func (s *Started) count() error {
	if s.counted {
		return nil
	}
	if err := s.Journal.Count(); err != nil {
		return fmt.Errorf("upgrade: count this start: %w", err)
	}
	return nil
}

// startupTimeout runs when limit has expired, and rolls back the binary if it has not reached Boot.
func (s *Started) startupTimeout(limit time.Duration) {
	if countedByProbe() && s.checkRollback() == nil {
		_ = s.rollBack(journal.CauseUnready.Failure("did not become ready within %v%s", limit, MoreTime))
	}
}

// markSurvived records that this start has outlived StartTime or was asked to stop. The first call removes the start
// from the count of short-lived starts, and every call adds to the binary's total unhealthy time.
//
// The next start rolls back if that total reaches ConfirmTimeout, since each start may be stopped before its own
// deadline. It also does if stopped is not zero, which means that the binary was stopped long after it should have
// become healthy.
func (s *Started) markSurvived(stopped journal.Failure) {
	j := s.Journal.Now()
	if s.UpgradedFrom == "" || j.Confirmed {
		return
	}
	s.noteIsolation() // record how long the binary has run without ever reaching its fleet's database
	first, unhealthy := s.Trial.takeUnhealthyTime(j.Guard, s.At, time.Now())
	if !first && unhealthy == 0 && stopped.Why == "" {
		return
	}
	// If the write fails, this start stays counted, and the binary may be rolled back one start early.
	_ = s.Journal.Edit(func(j *journal.Journal) {
		if first {
			j.Starts = max(0, j.Starts-1)
		}
		j.Unhealthy += unhealthy
		if g := j.Guard; g != nil && (stopped.Why != "" || j.Unhealthy >= g.Confirm) {
			j.Starts = max(j.Starts, g.Limit)
			j.Failure = cmp.Or(j.Failure, stopped, journal.CauseUnready.Failure(
				"was unhealthy for a total of %v during its trial%s", j.Unhealthy.Round(time.Second), MoreTime))
		}
	})
}

// takeUnhealthyTime returns the time since the previous call, or since start, if the binary is currently failing its
// trial, and otherwise 0. Outages of the record are excluded. first reports whether this is the first call. The caller
// adds the time to the journal's total, which spans restarts.
func (t *trial) takeUnhealthyTime(g *journal.Guard, start, now time.Time) (first bool, unhealthy time.Duration) {
	if g != nil && t.verdict(*g, now).Why != "" {
		unhealthy = g.Lasts // an upper bound, since the process may have been frozen
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.noted.IsZero() {
		t.noted = start
	}
	outages := t.outages.total(now)
	unhealthy = max(0, min(unhealthy, now.Sub(t.noted)-(outages-t.outagesAtNoted)))
	first = !t.lasted
	t.lasted = true
	t.noted = now
	t.outagesAtNoted = outages
	return first, unhealthy
}
