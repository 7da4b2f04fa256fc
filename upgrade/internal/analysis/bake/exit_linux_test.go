package bake_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// observes waits until the exit of the server would be noticed, and returns its response and process ID.
func (a *app) observes(before string) (answer string, pid int) {
	a.t.Helper()
	answer = a.serves("1.1.0", before)
	a.until("the server is observed", func() bool {
		b := a.journal().Bake
		return b.Running && !b.Recovering && b.Observation().Late && b.WatchdogPID+b.WitnessPID != 0
	})
	_, err := fmt.Sscan(strings.TrimPrefix(answer, "1.1.0"), &pid)
	a.must(err)
	return answer, pid
}

// ends ends the server by a request or a signal. It starts the next process as a supervisor or an operator would, unless
// that is the watchdog's task, and returns the state of the observation.
func (a *app) ends(path string, signal syscall.Signal, crash bool) journal.Bake {
	a.t.Helper()
	answer, pid := a.observes("")
	if signal != 0 {
		a.must(syscall.Kill(pid, signal))
	} else {
		a.get(path)
	}
	if pid == a.cmd.Process.Pid {
		_ = a.cmd.Wait()
	}
	if !crash || !a.watched {
		a.until("no process is left", func() bool { return len(proctest.Marked("BAKE_TEST_DIR="+a.dir)) == 0 })
		a.start()
	}
	a.until("the next process serves", func() bool { now := a.get("/"); return now != "" && now != answer })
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
	for name, watched := range map[string]bool{"watchdog": true, "supervisor": false} {
		t.Run(name+"/clean exits, and crashes without a hook", func(t *testing.T) {
			a := oldApp(t, watched)
			a.upgrade("--yes next.zip")
			a.ends("/exit", 0, false)
			a.ends("", syscall.SIGTERM, false)
			a.ends("", syscall.SIGINT, false)
			a.observes("")
			a.upgrade("restart --yes --watch")
			a.crashes(0)

			if b := a.ends("", syscall.SIGKILL, true); b.Crashes != 1 || b.Crashing {
				t.Fatalf("after a kill: %+v", b)
			}
			a.awaitStatusCode(upgradecmd.CodeOK)
			a.ends("/fatal", 0, true)
			a.awaitStatusCode(upgradecmd.CodeAlarm)
			a.ends("/panic", 0, true)
			a.observes("")
			a.crashes(3)

			a.upgrade("commit --yes")
			a.awaitStatusCode(upgradecmd.CodeOK)
			a.until("the watchdog and its files are gone", func() bool {
				output, _ := filepath.Glob(a.path(".app.output"))
				spare, _ := filepath.Glob(a.path(".app.*.spare"))
				return len(output)+len(spare) == 0 && len(proctest.Marked("BAKE_TEST_DIR="+a.dir)) == 1
			})
		})
		t.Run(name+"/panics with a hook", func(t *testing.T) {
			a := oldApp(t, watched)
			a.must(os.WriteFile(a.path("vouch"), nil, 0o600))
			a.upgrade("--yes next.zip")
			a.until("the hook has vouched", func() bool { return a.journal().Bake.Vouched })
			if b := a.ends("/panic", 0, true); b.Panics != 1 {
				t.Fatalf("after a panic: %+v", b)
			}
			a.awaitStatusCode(upgradecmd.CodeAlarm)
			a.ends("/panic", 0, true)
			a.ends("/panic", 0, true)
			a.serves("1.0.0", "")
		})
	}
}
