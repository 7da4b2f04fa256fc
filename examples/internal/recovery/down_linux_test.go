package recovery

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const (
	// Both versions log this after their number, and exit, once breakStarts has been called.
	lastWords = " boots"

	// This flag ends a command that has outlasted the time for which it would wait for a server that is down.
	outlasts = " --timeout 45s"

	stillWaits = "may restart it"
)

// breakStarts makes every further start fail, as a typo in a configuration file would.
func (s app) breakStarts() {
	for _, version := range []string{previous, release} {
		s.WriteFile(version+lastWords, []byte("exit"), 0o644)
	}
}

func TestCommandEndsWhenTheServerStaysDown(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "upgrade")

	matrix.Run("upgrade", func(t *testing.T) {
		s := start(t)
		s.breakStarts()
		s.Tool = s.Path("app") // the command itself is then a process of the server's binary
		out := s.Run("--yes RELEASE", upgradecmd.CodeNeedsHands, reasons.ServerDown, previous+lastWords)
		if _, advice, _ := strings.Cut(out, reasons.ServerDown); strings.Contains(advice, "put-back") {
			t.Errorf("the watchdog has already rolled back, but the advice is: %s", advice)
		}
	})
	matrix.Run("restart", func(t *testing.T) {
		s := start(t)
		s.breakStarts()
		s.Run(restart, upgradecmd.CodeNeedsHands, reasons.ServerDown, previous+lastWords)
	})
	matrix.Run("rollback", func(t *testing.T) {
		s := start(t)
		s.Run("--yes RELEASE", 0)
		s.breakStarts()
		s.Run("rollback --yes --watch", upgradecmd.CodeNeedsHands, reasons.ServerDown, lastWords)
	})
	matrix.Run("the release stays installed", func(t *testing.T) {
		s := start(t, "UNWATCHED="+both)
		s.breakStarts()
		s.Run("--yes RELEASE", upgradecmd.CodeNeedsHands, release+lastWords, "upgrade put-back")
	})
	matrix.Run("a script gives up", func(t *testing.T) {
		s := install(t, "UNWATCHED="+both)
		s.Start(s.Command("sh", "-c", "./app; ./app; exit 1"))
		s.Serves(previous)
		s.breakStarts()
		s.Run("--yes RELEASE", upgradecmd.CodeNeedsHands, reasons.ServerDown)
	})
	matrix.Run("supervisord gives up", func(t *testing.T) {
		s := underSupervisord(t, 3)
		s.breakStarts()
		s.Run("--yes RELEASE", upgradecmd.CodeNeedsHands, reasons.ServerDown, "check the server's log")
	})
}

func TestCommandWaitsForASlowServer(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()

	t.Run("a good release migrates", func(t *testing.T) {
		s := start(t, "UNWATCHED="+both)
		_, resume := s.PauseAt(release + " initializes")
		deploy := s.Expect(s.Upgrade("--yes", s.Release))
		s.AwaitLog(release + " initializes")
		s.outlastWait()
		resume()
		deploy(0)
	})
	t.Run("the watchdog is frozen", func(t *testing.T) {
		s := start(t)
		reached, _ := s.PauseAt(release + lastWords)
		deploy := s.Expect(s.Upgrade("--yes", s.Release))
		server := reached(1)
		watchdogs := s.Processes()
		s.signal(syscall.SIGSTOP, watchdogs...)
		s.signal(syscall.SIGKILL, server)
		s.outlastWait()
		for _, pid := range watchdogs {
			_ = syscall.Kill(pid, syscall.SIGCONT) // one of them was the server
		}
		deploy(upgradecmd.CodeFailed)
	})
	t.Run("a script pauses", func(t *testing.T) {
		s := install(t, "UNWATCHED="+both)
		s.Start(s.Command("sh", "-c", "./app; sleep 40; rm ./*boots; exec ./app"))
		s.Serves(previous)
		s.breakStarts()
		s.Run("--yes RELEASE", 0, stillWaits, release+lastWords)
	})
	t.Run("supervisord retries", func(t *testing.T) {
		s := underSupervisord(t, 100)
		s.breakStarts()
		s.Run("--yes RELEASE"+outlasts, upgradecmd.CodeTimeout)
	})
	t.Run("runit", func(t *testing.T) {
		machinetest.Needs(t, "runsv", "runit")
		s := install(t)
		s.WriteFile("service/run", []byte("#!/bin/sh\ncd .. && exec ./app\n"), 0o755)
		s.WriteFile("service/finish", []byte("#!/bin/sh\nexec sleep 60\n"), 0o755)
		s.Start(s.Command("runsv", "service"))
		s.Serves(previous)
		s.breakStarts()
		s.Run("--yes RELEASE"+outlasts, upgradecmd.CodeTimeout, "runsv "+stillWaits)
	})
}

// A command may not inspect a server that has more capabilities, so it recognizes the processes by their names.
func TestCommandWithoutAccessToTheServer(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	t.Parallel()
	for name, c := range map[string]struct {
		previousStart string // the content of its stage file
		code          int
	}{
		"down": {"exit", upgradecmd.CodeNeedsHands},
		"slow": {"", upgradecmd.CodeTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			s := install(t)
			// The servers of other tests must not have the same name.
			s.Must(os.Rename(s.Path("app"), s.Path(name)))
			s.Start(s.Command("./" + name))
			s.Serves(previous)
			s.breakStarts()
			s.WriteFile(previous+lastWords, []byte(c.previousStart), 0o644)

			archive := s.Release
			args := []string{"--bounding-set=-sys_ptrace", s.Tool, "upgrade", "--yes", archive}
			s.Expect(s.Command("setpriv", append(args, strings.Fields(outlasts)...)...))(c.code)
		})
	}
}

// outlastWait returns once a command has given up on another server, which is killed now. So the commands of s have had
// the time to do the same.
func (s app) outlastWait() {
	other := newApp(s.TB.(*testing.T))
	other.startAfter("true")
	reached, _ := other.PauseAt(previous + " stops")
	watch := other.Expect(other.Upgrade(strings.Fields(restart)...))
	reached(1)
	other.signal(syscall.SIGKILL, other.Processes()...)
	watch(upgradecmd.CodeNeedsHands)
}

// underSupervisord starts the previous version under a supervisord that repeats a failed start so many times.
func underSupervisord(t *testing.T, retries int) app {
	machinetest.Needs(t, "supervisord", "supervisor")
	s := install(t)
	config := fmt.Sprintf("[supervisord]\nnodaemon=true\nchildlogdir=%[1]s\n"+
		"[program:app]\ncommand=%[1]s/app\nautorestart=true\nstartsecs=5\nstartretries=%d\n", s.Dir, retries)
	s.WriteFile("supervisord.conf", []byte(config), 0o644)
	s.Start(s.Command("supervisord", "-c", s.Path("supervisord.conf")))
	s.Serves(previous)
	return s
}

func TestCommandFollowsSystemd(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	for name, c := range map[string]struct {
		settings string
		code     int
		want     string
	}{
		"it has reached its start limit": {"Restart=always", upgradecmd.CodeNeedsHands, reasons.ServerDown},
		"it waits for RestartSec": {
			"Restart=always\nRestartSec=45\nExecStartPre=/bin/sh -c 'rm -f ./*boots'", 0, "(app.service) " + stillWaits,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := install(t)
			m := s.StartUnderSystemd(c.settings)
			m.Await("the server answers", func() bool {
				_, err := m.Run("cd /opt/app && ./app upgrade status")
				return err == nil
			})

			s.breakStarts()
			out := m.Must(`cd /opt/app && ./app upgrade --yes release.zip; echo "exit code $?."`)
			out = strings.Join(strings.Fields(out), " ")
			for _, want := range []string{fmt.Sprintf("exit code %d.", c.code), c.want, release + lastWords} {
				if !strings.Contains(out, want) {
					t.Errorf("the output lacks %q:\n%s", want, out)
				}
			}
		})
	}
}
