package guard

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// processID returns a unique identifier of this process, which stays the same across an exec. Without /proc it is only
// the PID.
func processID() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	began := procstat.Read("/proc/self").StartTime // a container has the same PID at each start
	return fmt.Sprint(os.Getpid(), " ", began, " ", strings.TrimSpace(string(boot)))
}

// continues reports whether this start is an exec of the process that the journal names. Such a start does not count as
// a crash.
func (s *Started) continues(process string) bool { return process != "" && process == s.ProcessID }

// countRelapse runs at the start of a binary that was restored in place of a crashing release, and counts a crash of
// its last process. If this binary crashes just as often, the release is no longer blamed. It reports whether this
// start is monitored.
func (s *Started) countRelapse() bool {
	next := s.Journal.Now()
	if next.Phase == journal.PhaseReturning {
		next.NoteReturn() // record the unfinished rollback in Setback, the entry for the last automatic one
	}
	b := next.Setback
	// Besides: another server process runs this binary, so this start does not indicate a crash.
	if !b.Monitors(s.Identity.Version, journal.Crashes) || s.Lock.Besides() {
		return false
	}
	defer s.interceptStop()()
	if s.counted {
		return true
	}
	if b.Running && !s.continues(b.Process) {
		b.CrashesLeft--
	}
	b.Running = time.Since(b.At) < b.Within
	b.Process = s.ProcessID
	return nil == s.Journal.Note(func(j *journal.Journal) {
		j.Setback = b
		if b.CrashesLeft <= 0 {
			j.Excuse(b.Version) // the release may be installed again
		}
	})
}

// Progressing reports whether the application has called StillStarting within d, which shows that its startup is slow
// rather than hung.
func (s *Started) Progressing(d time.Duration) bool {
	s.Trial.mu.Lock()
	defer s.Trial.mu.Unlock()
	return s.Trial.progressing(journal.Guard{Confirm: d}, time.Now())
}

// LeaveSignals stops intercepting SIGTERM and SIGINT, which the library does during startup so that a requested stop
// does not count as a crash. From now on, the application reports them through AskedToEnd.
func (s *Started) LeaveSignals() {
	if s.stopCatching != nil {
		s.stopCatching()
	}
}
