package bake_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// awaitObserved waits until the exit of the server would be noticed, and returns its response and process ID.
func (a *app) awaitObserved() (answer string, pid int) {
	a.t.Helper()
	answer = a.serves("1.1.0", "")
	a.until("the server is observed", func() bool {
		bake := a.journal().Bake
		healthy := bake.Running && !bake.Recovering
		hasWatchdog := bake.WatchdogPID != 0 || bake.WitnessPID != 0
		return healthy && hasWatchdog && bake.Observation().Late
	})

	_, err := fmt.Sscan(strings.TrimPrefix(answer, "1.1.0"), &pid)
	a.must(err)
	return answer, pid
}

// An exit is a way to end the server: by a request to path, or by a signal.
type exit struct {
	path   string
	signal syscall.Signal
	crash  bool // a watchdog restarts the server afterwards
}

// exitAndRestart ends the server, waits until the next process serves, and returns the state of the observation.
func (a *app) exitAndRestart(how exit) journal.Bake {
	a.t.Helper()
	before, pid := a.awaitObserved()

	if how.signal != 0 {
		a.must(syscall.Kill(pid, how.signal))
	} else {
		a.get(how.path)
	}
	if pid == a.cmd.Process.Pid {
		_ = a.cmd.Wait()
	}

	// Start the next process as a supervisor or an operator would, unless that is the watchdog's task.
	watchdogRestarts := how.crash && a.mode == withWatchdog
	if !watchdogRestarts {
		a.until("no process is left", func() bool { return len(a.processes()) == 0 })
		a.start()
	}

	a.until("the next process serves", func() bool {
		answer := a.get("/")
		return answer != "" && answer != before
	})
	return a.journal().Bake
}

func (a *app) awaitStatusCode(want int) {
	a.t.Helper()
	a.until(fmt.Sprint("status exits ", want), func() bool {
		cmd := a.command("upgrade", "status", "--exit-code")
		_ = cmd.Run()
		return cmd.ProcessState.ExitCode() == want
	})
}

func TestExitsAfterTheRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	panics := exit{path: "/panic", crash: true}

	for _, mode := range modes {
		t.Run(string(mode)+"/clean exits, and crashes without a hook", func(t *testing.T) {
			a := oldApp(t, mode)
			a.upgrade("--yes next.zip")

			// A clean exit, a stop signal and a rolling restart are no crashes.
			a.exitAndRestart(exit{path: "/exit"})
			a.exitAndRestart(exit{signal: syscall.SIGTERM})
			a.exitAndRestart(exit{signal: syscall.SIGINT})
			a.awaitObserved()
			a.upgrade("restart --yes --watch")
			a.wantCrashes(0)

			// A kill is a crash, but the first one raises no alarm.
			bake := a.exitAndRestart(exit{signal: syscall.SIGKILL, crash: true})
			if bake.Crashes != 1 || bake.Crashing {
				t.Fatalf("after a kill: %+v, want 1 crash and no alarm", bake)
			}
			a.awaitStatusCode(upgradecmd.CodeOK)

			// The second one does.
			a.exitAndRestart(exit{path: "/fatal", crash: true})
			a.awaitStatusCode(upgradecmd.CodeAlarm)

			// Without a hook, the third one rolls nothing back.
			a.exitAndRestart(panics)
			a.awaitObserved()
			a.wantCrashes(3)

			// A commit ends the alarm and the observation.
			a.upgrade("commit --yes")
			a.awaitStatusCode(upgradecmd.CodeOK)
			a.until("the watchdog and its files are gone", func() bool {
				output, _ := filepath.Glob(a.path(".app.output"))
				spare, _ := filepath.Glob(a.path(".app.*.spare"))
				return len(output) == 0 && len(spare) == 0 && len(a.processes()) == 1
			})
		})

		t.Run(string(mode)+"/panics with a hook", func(t *testing.T) {
			a := oldApp(t, mode)
			a.must(os.WriteFile(a.path("vouch"), nil, 0o600))
			a.upgrade("--yes next.zip")
			a.until("the hook has vouched", func() bool { return a.journal().Bake.Vouched })

			// The first panic raises the alarm.
			if bake := a.exitAndRestart(panics); bake.Panics != 1 {
				t.Fatalf("after a panic: %+v, want 1 panic", bake)
			}
			a.awaitStatusCode(upgradecmd.CodeAlarm)

			// The third one rolls back.
			a.exitAndRestart(panics)
			a.exitAndRestart(panics)
			a.serves("1.0.0", "")
		})
	}
}
