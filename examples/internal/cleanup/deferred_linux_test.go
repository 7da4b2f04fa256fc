package cleanup

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// keepsVotes takes a server that has one vote through an upgrade, a restart and a rollback.
func (s app) keepsVotes() {
	s.Helper()
	s.Run(upgradeCommand, 0)
	s.wantVotes(release, 1)

	s.vote()
	s.Run("restart --yes", 0)
	s.wantVotes(release, 2)
	if status := s.Run("status --strict", 0); strings.Contains(status, "crashes=1") {
		s.Errorf("the restart counts as a crash: %s", status)
	}

	s.vote()
	s.Run("rollback --yes", 0)
	s.wantVotes(previous, 3)
}

func TestRestartRunsDeferredCalls(t *testing.T) {
	t.Parallel()
	for _, habits := range []string{
		"only saves",
		"closes its server,waits for RegisterOnShutdown",
		"waits for workers",
		"exits",
		"panics",
		"removes its socket",
		"removes its socket,exits with 3",
		"daemon,waits for workers",
		"framework",
	} {
		t.Run(habits, func(t *testing.T) {
			// A call that waited in vain would outlast the commands.
			s := start(t, habits, "STOP_TIMEOUT=1h")
			stopTraffic := s.StartTraffic(func() error {
				_, err := s.Get("/ping")
				return err
			})

			s.keepsVotes()

			// A client cannot connect between the removal of the file and its return.
			if seen := stopTraffic(); seen.Failed > 0 && s.Network == "tcp" {
				t.Errorf("%d of %d requests have failed: %v", seen.Failed, seen.Sent, seen.FirstError)
			}
		})
	}
}

func TestAutomaticRollbackRunsDeferredCalls(t *testing.T) {
	t.Parallel()
	for _, habits := range []string{"waits for workers", "exits"} {
		t.Run(habits, func(t *testing.T) {
			s := start(t, habits, "CONFIRM=10s", "NEVER_READY="+release)

			s.Begin(s.Operator(upgradeCommand))()
			s.wantVotes(previous, 1)
			if !strings.Contains(s.ServerLog(), release+" has saved") {
				t.Error("the failed binary has not run its deferred calls")
			}
		})
	}
}

// The watchdog gets the sockets before the deferred calls, and must still have them when the new binary crashes.
func TestCrashAfterDeferredCallsRefusesNoClient(t *testing.T) {
	s := start(t, "only saves")
	s.Set(release + " crashes")
	stopTraffic := s.StartTraffic(func() error {
		_, err := s.Get("/ping")
		return err
	})

	s.Run(upgradeCommand, upgradecmd.CodeFailed)
	s.wantVotes(previous, 1)
	if seen := stopTraffic(); seen.Failed > 0 {
		t.Errorf("%d of %d requests have failed: %v", seen.Failed, seen.Sent, seen.FirstError)
	}
}

func TestHandOverRunsDeferredCallsWhenTheOldProcessEnds(t *testing.T) {
	t.Parallel()
	for _, habits := range []string{"waits for workers", "removes its socket", "removes its socket,exits"} {
		t.Run(habits, func(t *testing.T) {
			s := start(t, habits, "HAND_OVER=1")
			oldPID := s.Processes()[0]

			s.Run(upgradeCommand, 0)
			s.AwaitLog(previous + " has saved")
			s.Await("the old process has exited", func() bool {
				_, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", oldPID))
				return err != nil
			})

			s.wantVotes(release, 0)
			if status := s.Run("status --strict", 0); strings.Contains(status, " cut") {
				t.Errorf("the status reports cut work: %s", status)
			}
		})
	}
}

func TestFailedHandOverRunsNoDeferredCallsOfTheOldProcess(t *testing.T) {
	s := start(t, "only saves", "HAND_OVER=1", "CONFIRM=10s", "NEVER_READY="+release)

	s.Begin(s.Operator(upgradeCommand))()
	s.wantVotes(previous, 1)
	if strings.Contains(s.ServerLog(), previous+" has saved") {
		t.Error("the old process has run its deferred calls")
	}
}

func TestCopyHasWhatDeferredCallsSave(t *testing.T) {
	s := install(t, "daemon,copies its data")
	s.WriteFile("votes", []byte("0"), 0o600)
	s.Start(s.Command("./app"))
	s.wantVotes(previous, 0)
	s.vote()

	s.Run(upgradeCommand, 0)
	s.vote()

	// The deferred save of the newer version must not overwrite the restored copy either.
	s.Begin(s.Operator("rollback --yes --restore-data"))()
	s.wantVotes(previous, 1)
}

func TestSIGTERMDuringDeferredCallsStopsTheServer(t *testing.T) {
	s := start(t, "waits for workers,waits for a file")
	pid := s.Processes()[0]
	wait := s.Begin(s.Operator("restart --yes --watch=false"))
	s.AwaitLog("a deferred call waits")
	wait()

	// Signals of one kind can merge, so this one differs from the one that the server sends itself.
	s.Must(syscall.Kill(pid, syscall.SIGINT))
	s.Must(syscall.Kill(pid, syscall.SIGTERM))
	s.WriteFile("proceed", nil, 0o644)

	s.Await("the server has exited", func() bool { return len(s.Processes()) == 0 })
	if !strings.Contains(s.ServerLog(), previous+" has saved") || s.Crashed() {
		t.Error("the server has not saved its votes and exited cleanly")
	}
}

func TestUnfinishedDeferredCallsAreReported(t *testing.T) {
	s := start(t, "waits for a file", "STOP_TIMEOUT=1s")

	output := s.Run(upgradeCommand, upgradecmd.CodeAlarm)
	if !strings.Contains(output, "the deferred calls of main have not finished") {
		t.Errorf("the result does not name the cause: %s", output)
	}
	s.AwaitLog("main.awaitFile")
}

func TestCheckSaysIfDeferredCallsCannotRun(t *testing.T) {
	t.Parallel()
	for habits, wantWarning := range map[string]bool{
		"only saves":                            false,
		"serves in a goroutine":                 true,
		"serves in a goroutine,daemon":          true,
		"serves in a goroutine,has a Stop hook": false,
	} {
		t.Run(habits, func(t *testing.T) {
			output := start(t, habits).Run("check", 0)
			if got := strings.Contains(output, "the deferred calls of main do not run"); got != wantWarning {
				t.Errorf("warns = %v, want %v: %s", got, wantWarning, output)
			}
		})
	}
}

func TestStopHookReplacesDeferredCalls(t *testing.T) {
	s := start(t, "has a Stop hook")
	s.Run(upgradeCommand, 0)
	s.wantVotes(release, 0)
}
