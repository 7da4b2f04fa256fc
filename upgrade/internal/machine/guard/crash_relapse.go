package guard

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// processID returns a unique identifier of this process, which stays the same across an exec. Without /proc it is only
// the PID.
func processID() string {
	startTime := procstat.Read("/proc/self").StartTime // a container has the same PID at each start
	return fmt.Sprint(os.Getpid(), " ", startTime, " ", machineBoot())
}

// machineBoot returns the ID that the kernel has chosen at its boot, or "" without /proc.
func machineBoot() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
}

// isExecOf reports whether this start is an exec of the process that the journal names. Such a start does not count as
// a crash.
func (s *Started) isExecOf(process string) bool { return process != "" && process == s.ProcessID }

// setbackForCrashes returns the last automatic rollback, and whether it has restored this binary in place of a crashing
// release. If this binary crashes just as often, the release is no longer blamed.
func (s *Started) setbackForCrashes() (setback journal.Setback, mayRelapse bool) {
	state := s.Journal.Now()
	if state.Phase == journal.PhaseReturning {
		state.NoteReturn() // fills in state.Setback, which an unfinished rollback has yet to do
	}
	return state.Setback, state.Setback.Monitors(s.Identity.Version, journal.Crashes)
}

// recordStartAfterSetback writes setback to the journal, updated with this start and any crash of the last process.
// Once no crashes are left, it excuses the release that was rolled back. It reports whether the write succeeded.
func (s *Started) recordStartAfterSetback(setback journal.Setback) bool {
	// Running is still set if the last process did not announce its exit. An exec by that process is no crash.
	lastCrashed := setback.Running && !s.isExecOf(setback.Process)
	if lastCrashed {
		setback.CrashesLeft--
	}

	// Set Running for this process, so that its crash counts, only if it has started soon enough after the rollback.
	setback.Running = time.Since(setback.At) < setback.Within
	setback.Process = s.ProcessID

	err := s.Journal.Note(func(j *journal.Journal) {
		j.Setback = setback
		if setback.CrashesLeft <= 0 {
			j.Excuse(setback.Version) // the release may be installed again
		}
	})
	return err == nil
}

// Progressing reports whether the application has called StillStarting within d, which shows that its startup is slow
// rather than hung.
func (s *Started) Progressing(d time.Duration) bool {
	s.Trial.mu.Lock()
	defer s.Trial.mu.Unlock()
	return s.Trial.progressing(journal.Guard{Confirm: d, Longest: limits.DefaultMemberTimeout}, time.Now())
}
