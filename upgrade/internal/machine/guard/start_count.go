package guard

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// BegunEnv tells Boot that Probe has counted this start: "<pid>:<descriptor of the
// lock on the program, or -1>". Boot removes it.
const BegunEnv = "LEADERLAST_BEGUN"

// countedByProbe reports whether Probe has counted this start; lock is a descriptor, or -1.
func countedByProbe() (lock int, ok bool) {
	pid, text, _ := strings.Cut(startup.Getenv(BegunEnv), ":")
	lock, err := strconv.Atoi(text)
	if err != nil || pid != strconv.Itoa(os.Getpid()) {
		return -1, false
	}
	return lock, true
}

// Begin is what Probe does at a start of a program on trial. Between main and Boot
// a program reads its flags and its configuration, and one that ends or hangs
// there would be started again and again. Where the program from before waits
// outside, or a process of it watches, that one sees it; begin counts nothing then.
// Nor does it after an error: Boot says what is wrong.
func Begin(id Identity, back Back) {
	finishRollback(id, back)
	at, j, guarded := guardedStart(os.Args)
	if !guarded {
		return
	}
	switch trace := (crashlog.Trace{Program: at, Run: j.Run}); {
	case j.Phase == journal.PhaseReturning:
		trace.End()
	case !j.Idle():
		trace.Start()
	}
	p, err := binfile.Find()
	if err != nil {
		return
	}
	untilBoot.begin(p)
	if _, ok := countedByProbe(); ok || SeenFromOutside() {
		return
	}
	s := NewStarted(id)
	s.Back, s.ProcessID = back, processID()
	s.Lock, _ = sysinfo.Hold(p)
	sysinfo.AwaitStart(p)
	s.BeginAs(p)
}

// SeenFromOutside reports whether the parent of this process says that it waits for it, or
// a process that it watches it. Whatever else the environment has is not meant for
// this one.
func SeenFromOutside() bool {
	waits, _, _ := strings.Cut(startup.Getenv(WaitsEnv), ":")
	life := startup.Getenv(LifeEnv)
	return waits == strconv.Itoa(os.Getppid()) || life[strings.LastIndexByte(life, ':')+1:] == strconv.Itoa(os.Getpid())
}

// guardedStart reports whether the journal of the running program guardedStart a start of it
// with these arguments. Most have no journal, and nothing else is read then.
func guardedStart(args []string) (p binfile.Program, j journal.Journal, guarded bool) {
	path, err := os.Executable()
	if err == nil {
		p.Path, err = filepath.EvalSymlinks(path)
	}
	if err == nil {
		j, err = journal.Load(p)
	}
	relapse := j.Setback.Symptom == journal.Crashes && j.LastGuard.OfServer(args)
	return p, j, err == nil && (!j.Confirmed && j.Guard.OfServer(args) || j.Bake.OfServer(args) || relapse)
}

// BeginAs is the part of begin that tests call with a program of their own.
func (s *Started) BeginAs(p binfile.Program) {
	s.Program = p
	if !s.countEarly() { // Boot opens and locks the program for itself
		s.Lock.Close()
		p.Close()
	}
}

// countEarly reports whether this start was counted.
func (s *Started) countEarly() bool {
	j, err := s.Ledger.Open(s.Program)
	if err != nil {
		return false
	}
	f, err := s.Look(j, false) // Boot sees what this process is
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
		_ = s.restoreAndRestart(failureOf(j, "")) // Boot tries again, and tells
		return false
	default:
		return false
	}
	startup.Setenv(BegunEnv, fmt.Sprintf("%d:%d", os.Getpid(), s.Lock.Fd()))
	return true
}

// count counts this start, durably, unless Probe has.
func (s *Started) count() error {
	if s.counted {
		return nil
	}
	if err := s.Ledger.Count(); err != nil {
		return fmt.Errorf("upgrade: count this start: %w", err)
	}
	return nil
}

// startupTimeout puts a program back that has not come to Boot within limit.
func (s *Started) startupTimeout(limit time.Duration) {
	if _, ok := countedByProbe(); ok && s.checkRollback() == nil {
		_ = s.rollBack(journal.CauseUnready.Failure("did not become ready within %v%s", limit, MoreTime))
	}
}

// markSurvived notes that this start has lasted, or was asked to end: it is not counted,
// once, but the time for which the program was not well is. Where that comes to
// what one start has, over many of them, the next one finds none left: each may
// have been ended before its own time was up. So it does where the stop says what is
// wrong with the program (overdue).
func (s *Started) markSurvived(stopped journal.Failure) {
	j := s.Ledger.Now()
	if s.UpgradedFrom == "" || j.Confirmed {
		return
	}
	s.noteIsolation()
	first, unhealthy := s.Trial.takeUnhealthyTime(j.Guard, s.At, time.Now())
	if !first && unhealthy == 0 && stopped.Why == "" {
		return
	}
	// Should that fail, a start counts that lasted: the program may be put back a
	// start too early, as one whose journal cannot be written.
	_ = s.Ledger.Edit(func(j *journal.Journal) {
		if first {
			j.Starts = max(0, j.Starts-1)
		}
		j.Ill += unhealthy
		if g := j.Guard; g != nil && (stopped.Why != "" || j.Ill >= g.Confirm) {
			j.Starts = max(j.Starts, g.Limit)
			j.Failure = cmp.Or(j.Failure, stopped, journal.CauseUnready.Failure(
				"was unhealthy for a total of %v during its trial%s", j.Ill.Round(time.Second), MoreTime))
		}
	})
}

// takeUnhealthyTime returns whether this is the first call, and for how long since the one
// before, or since the start, the program was one to be put back.
func (t *trial) takeUnhealthyTime(g *journal.Guard, start, now time.Time) (first bool, unhealthy time.Duration) {
	if g != nil && t.verdict(*g, now).Why != "" {
		unhealthy = g.Lasts // at most: the process may have been frozen
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.noted.IsZero() {
		t.noted = start
	}
	outages := t.outages.total(now)
	unhealthy = max(0, min(unhealthy, now.Sub(t.noted)-(outages-t.outagesAtNoted)))
	first, t.lasted, t.noted, t.outagesAtNoted = !t.lasted, true, now, outages
	return first, unhealthy
}
