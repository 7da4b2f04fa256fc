package guard

import (
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/internal/sigaction"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An exit of unknown cause counts as a crash, so a stop has to leave a mark. AskedToEnd writes one to the journal, but
// the application may not call it, or may exit first. Each stop signal therefore also marks the trace file.

// ShutdownTime is the upper bound for a graceful shutdown. A process that runs for longer has survived its stop signal.
const ShutdownTime = 10 * time.Minute

// settleMarks lets stop signals mark the exit of this process, if its crashes are counted. Probe has usually begun that.
func (s *Started) settleMarks() {
	s.marksStops = s.UpgradedFrom != "" || s.Observed()
	if !s.marksStops {
		crashlog.EndMarks()
	}
	s.ResumeMarks()
	if s.marksStops {
		go s.renewMarks()
	}
}

// renewMarks keeps the marks working until the trial and the observation are over. Each signal.Ignore of the application
// removes their handler, and nothing announces that. It also discards the mark of a stop signal that this process has
// survived, which would hide a later crash.
func (s *Started) renewMarks() {
	const forgetEvery = 5 // rounds; a mark is kept for the much longer ShutdownTime
	for round := 0; s.OnTrial() || s.Observed(); round++ {
		period := wait.Routine
		if s.OnTrial() {
			period = time.Second // most applications set up their signals now
		}
		time.Sleep(wait.UntilTick(period))

		sigaction.RenewMarks()
		if round%forgetEvery == 0 && s.Observed() {
			crashlog.ForgetStop(s.Program, ShutdownTime)
		}
	}
}

// LeaveSignals stops intercepting SIGTERM and SIGINT, which the library does during startup so that a requested stop
// does not count as a crash. From now on, the application reports them through AskedToEnd. It has set up its signals,
// so the marks are renewed at once: a stop may come as soon as the server is seen to be up.
func (s *Started) LeaveSignals() {
	if s.stopCatching != nil {
		s.stopCatching()
	}
	sigaction.RenewMarks()
}

// PauseMarks keeps stop signals to this process from explaining the exit of its successor in a hand-over.
func (s *Started) PauseMarks() {
	if s.marksStops {
		crashlog.EndMarks()
	}
}

// ResumeMarks undoes PauseMarks.
func (s *Started) ResumeMarks() {
	if s.marksStops {
		crashlog.MarkStops(s.Program)
	}
}

// lastExit returns how the preceding process of the observation has ended.
func (s *Started) lastExit(bake journal.Bake) crashlog.Exit {
	simulated := s.Process.Start != nil || s.Process.Gone != nil
	if simulated {
		return crashlog.ExitCrash // such a process ends only on request, or by a crash
	}
	if s.Watchdog.Is(bake.WatchdogPID) { // the watchdog has counted it
		return crashlog.ExitUnknown
	}

	exit := crashlog.TakeExit(s.Program)
	if exit == crashlog.ExitUnknown && s.rebootedSince(bake.Process) {
		return crashlog.ExitClean
	}
	return exit
}

// rebootedSince reports whether the machine has been started again since the process that the journal names.
func (s *Started) rebootedSince(process string) bool {
	earlierBoot := bootOf(process)
	currentBoot := bootOf(s.ProcessID)
	if earlierBoot != "" && currentBoot != "" {
		return earlierBoot != currentBoot
	}

	// The boot ID is hidden, as by systemd's ProcSubset=pid. Use the wall clock instead: the machine has rebooted if
	// the journal was last written before the current boot.
	const tick = 10 * time.Millisecond // the unit of times in /proc
	ticks, err := strconv.ParseInt(procstat.Read("/proc/self").StartTime, 10, 64)
	if err != nil {
		return false
	}
	bootedAt := s.At.Add(-time.Duration(ticks) * tick)

	journalFile, err := os.Stat(binfile.JournalPath(s.Program))
	return err == nil && journalFile.ModTime().Before(bootedAt)
}

// bootOf returns the kernel's boot ID in a result of processID, or "" if it has none.
func bootOf(process string) string {
	parts := strings.SplitN(process, " ", 3)
	if len(parts) < 3 {
		return ""
	}
	return parts[2]
}
