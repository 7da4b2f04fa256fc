package recovery

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// These tests run the server as an ordinary user, in the ways that make Linux deny that user access to it in /proc.
const (
	ambient  = "ambient capabilities"
	fileCaps = "file capabilities"
	noDumps  = "no core dumps"
	hidepid  = "hidepid" // also without core dumps

	asUser  = "setpriv --reuid 65534 --regid 65534 --clear-groups "
	putBack = "./app upgrade put-back --yes"
)

type packaged struct {
	app
	way string
}

func installPackaged(t *testing.T, way string, env ...string) packaged {
	if way == noDumps || way == hidepid {
		env = append([]string{"NO_DUMPS=" + both}, env...)
	}
	s := packaged{install(t, env...), way}
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	hosttest.Tool(t, "setpriv")
	hosttest.Needs(t, s.shell("true").Run() == nil, "to mount /proc")
	s.Expect(s.Command("chown", "-R", "65534:65534", s.Root))(0)
	if way == fileCaps {
		hosttest.Setcap(t, "cap_net_bind_service,cap_setfcap=ep", s.Path("app")) // the second replaces a sudoers rule
	}
	return s
}

// shell returns a command that runs script as root. SERVER stands for the server's command line.
func (s packaged) shell(script string) *exec.Cmd {
	server := asUser
	if s.way == ambient {
		server += "--inh-caps +net_bind_service --ambient-caps +net_bind_service "
	}
	script = strings.ReplaceAll(script, "SERVER", server+"sh -c 'exec ./app'") // setpriv itself still has all capabilities
	if s.way == hidepid {
		return s.Command("unshare", "-m", "sh", "-ec", "mount -t proc -o hidepid=2 proc /proc; "+script)
	}
	return s.Command("sh", "-c", script)
}

func (s packaged) start() int {
	s.Helper()
	s.Start(s.shell("exec SERVER"))
	return s.Serves(previous)
}

// run runs script, which must exit with code and print want.
func (s packaged) run(script string, code int, want string) {
	s.Helper()
	if out := s.Expect(s.shell(script))(code); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		s.Errorf("%s has not printed %q:\n%s", script, want, out)
	}
}

func procFile(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return strings.TrimSpace(string(text))
}

func TestPackagedPutBackByRoot(t *testing.T) {
	t.Parallel()
	privileges := func(pid int) string {
		return fmt.Sprint(regexp.MustCompile(`(?m)^(Uid|Gid|Cap...):.*`).FindAllString(procFile(pid, "status"), -1))
	}
	for _, c := range []struct{ way, env, want string }{
		{ambient, "UNWATCHED=" + both, "this command has started it"},
		{fileCaps, "UNWATCHED=" + both, "this command has started it"},
		{noDumps, "HAND_OVER=" + both, "it never stopped"},
		{hidepid, "UNWATCHED=", "the watchdog has started it"},
	} {
		t.Run(c.way, func(t *testing.T) {
			s := installPackaged(t, c.way, longTrial, c.env)
			before := privileges(s.start())
			s.signal(syscall.SIGSTOP, s.onTrial())
			out := s.Expect(s.shell("exec " + putBack))(0)
			pid := s.Serves(previous)
			if !strings.Contains(out, fmt.Sprintf("process %d: %s", pid, c.want)) {
				t.Error(out)
			}
			if after := privileges(pid); after != before {
				t.Errorf("the server has %s, want %s", after, before)
			}
			s.Kill()
			if files := s.Expect(s.Command("find", ".", "-user", "root"))(0); files != "" {
				t.Errorf("root owns %s", files)
			}
		})
	}
}

func TestPackagedPutBackByItsUser(t *testing.T) {
	t.Parallel()
	t.Run("hang before the lock", func(t *testing.T) {
		s := installPackaged(t, ambient, longTrial)
		s.start()
		reached, _ := s.PauseAt(release + " initializes")
		s.beginUpgrade()
		reached(1)
		s.run(asUser+putBack, upgradecmd.CodeDenied, "with sudo")
	})
	t.Run("hidden release", func(t *testing.T) {
		s := installPackaged(t, hidepid, longTrial)
		s.start()
		s.onTrial()
		s.run(asUser+putBack, upgradecmd.CodeDenied, "kill the server first")
	})
	t.Run("hidden previous version", func(t *testing.T) {
		s := installPackaged(t, noDumps, longTrial, "NO_DUMPS="+previous)
		s.start()
		s.onTrial()
		s.run(asUser+putBack, 0, "the watchdog has started it")
	})
}

// The restored binary, which the command has started, hangs before it takes its lock.
func TestPutBackEndsOnSIGTERM(t *testing.T) {
	s := start(t, longTrial, "UNWATCHED="+both)
	s.onTrial()
	reached, resume := s.PauseAt(previous + " initializes")
	cmd := s.Upgrade("put-back", "--yes", "--program", "app")
	wait := s.Expect(cmd)
	reached(1)
	s.signal(syscall.SIGTERM, cmd.Process.Pid)
	wait(upgradecmd.CodeTerminate)
	resume()
	s.Serves(previous)
}

func TestPackagedRestartRereadsEnvFile(t *testing.T) {
	t.Parallel()
	for _, way := range []string{fileCaps, hidepid} {
		t.Run(way, func(t *testing.T) {
			s := installPackaged(t, way)
			s.WriteFile("setting.env", []byte("old"), 0o644)
			s.start()
			s.WriteFile("setting.env", []byte("new"), 0o644)
			s.Run(restart, 0)
			s.Await("the server has the new setting", func() bool { return s.get("/setting") == "new" })
		})
	}
}

func TestPackagedOOMScore(t *testing.T) {
	t.Parallel()
	// handOver returns once the new process has the raised score. Only then may it forbid core dumps.
	handOver := func(t *testing.T, way string, env ...string) (s packaged, old, pid int) {
		s = installPackaged(t, way, append(env, "HAND_OVER="+both, "NO_DUMPS=", "NO_DUMPS_LATER="+both)...)
		s.Start(s.shell("echo 999 >/proc/self/oom_score_adj; exec SERVER"))
		old = s.Serves(previous)
		reached, resume := s.PauseAt(release + " boots")
		s.beginUpgrade()
		pid = reached(1)
		s.Await("the score is raised", func() bool { return procFile(pid, "oom_score_adj") == "1000" })
		resume()
		s.Serves(release)
		return s, old, pid
	}
	for _, way := range []string{fileCaps, hidepid} {
		t.Run(way, func(t *testing.T) {
			s, _, _ := handOver(t, way)
			s.Await("server and watchdog have their score back", func() bool {
				all := s.Processes()
				return len(all) == 2 && procFile(all[0], "oom_score_adj") == "999" && procFile(all[1], "oom_score_adj") == "999"
			})
		})
	}
	t.Run("old process killed", func(t *testing.T) {
		s, old, pid := handOver(t, noDumps, longTrial)
		s.signal(syscall.SIGKILL, old)
		s.AwaitLog(fmt.Sprintf("as root, write 999 to /proc/%d/oom_score_adj", pid))
	})
}

func TestPackagedWatchdog(t *testing.T) {
	t.Parallel()
	t.Run("denied exit status", func(t *testing.T) {
		s := installPackaged(t, noDumps, longTrial)
		s.Start(s.shell("SERVER & exec sleep 600")) // this parent never reaps the server
		first := s.onTrial()
		for _, pid := range s.Processes() {
			if name := procstat.Of(pid).Name; name == "exe" {
				t.Errorf("process %d is called %s", pid, name)
			}
		}
		s.fault("exit1")
		s.ServesInPlaceOf(release, first) // the exit may have been intended
		s.fault("exit1")
		if s.Serves(previous); strings.Contains(s.ServerLog(), "exit status 0") {
			t.Error("the crash was taken for a clean exit")
		}
	})
	t.Run("hidden in the trial", func(t *testing.T) {
		s := installPackaged(t, hidepid, longTrial)
		s.start()
		s.onTrial()
		s.fault("panic")
		s.Serves(previous)
	})
	t.Run("hidden in the bake time", func(t *testing.T) {
		s := installPackaged(t, hidepid)
		s.start()
		pid := s.baking()
		s.AwaitLog("/proc hides it")
		s.fault("panic")
		s.ServesInPlaceOf(release, pid)
	})
}

func TestHiddenRelativesAreReported(t *testing.T) {
	s := installPackaged(t, hidepid, "HAND_OVER="+both)
	s.Expect(s.Command("install", "-m", "711", hosttest.Tool(t, "sleep"), "sleep"))(0) // unreadable, so its process is hidden
	s.Start(s.shell("SERVER; exit"))
	s.Serves(previous)
	s.fault("child")
	s.Run("check", 0, "/proc hides the parent process", "1 child process is running")
}
