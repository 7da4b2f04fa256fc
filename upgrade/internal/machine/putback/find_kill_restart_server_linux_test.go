package putback

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// put-back leaves the next start to a supervisor only if the supervisor manages this process.
func TestSupervisorByEnv(t *testing.T) {
	p := &process{env: []string{"SUPERVISOR_ENABLED=1"}}
	for _, c := range []struct {
		typed, orphan bool
		want          string
	}{{false, false, "supervisord"}, {true, false, ""}, {false, true, ""}} {
		if got := p.supervisorByEnv(c.typed, c.orphan); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestWaitsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for interrupt, want := range map[time.Duration]time.Duration{0: time.Second, stopTime: stopTime, time.Hour: startTime} {
			ctx, cancel := context.WithTimeout(t.Context(), interrupt)
			began := time.Now()
			if until(ctx, startTime, func() bool { return false }) || time.Since(began).Round(time.Second) != want {
				t.Errorf("interrupted after %v: waited %v, want %v", interrupt, time.Since(began), want)
			}
			cancel()
		}
	})
}

// A server must not be restarted with capabilities that it only had in a user namespace.
func TestCapabilitiesOfAnotherNamespace(t *testing.T) {
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, AmbientCaps: []uintptr{unix.CAP_NET_BIND_SERVICE},
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 1, HostID: os.Geteuid(), Size: 1}}}
	hosttest.Needs(t, cmd.Start() == nil, "user namespaces")
	defer cmd.Wait()
	defer cmd.Process.Kill()
	p, err := open(cmd.Process.Pid, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	if has := p.capabilities("CapAmb"); len(has) != 1 || p.ambient != nil {
		t.Errorf("it has %v, and would get %v", has, p.ambient)
	}
}

// The lock of this test stands for a hidden server that has started while the command waited for confirmation.
func TestHiddenServerStartsAfterLook(t *testing.T) {
	dir := t.TempDir()
	hosttest.WriteFile(t, dir, "server", "binary")
	binary, err := binfile.At(filepath.Join(dir, "server"))
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	lock, err := sysinfo.Hold(binary)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	p := &Plan{Program: binary.Path, file: binfile.StampOf(binfile.Info(binary))}
	if err := p.whileFrozen(t.Context(), func() error { return errors.New("the files were changed") }); !errors.Is(err, ErrUnseen) {
		t.Error(err)
	}
}

// sleeper starts a process, which is not reaped before the test ends, and opens it.
func sleeper(t *testing.T) *process {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})

	p, err := open(cmd.Process.Pid, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	return p
}

// Linux before 5.3 answers ENOSYS, and the filters of older container runtimes EPERM.
func TestWithoutPidfds(t *testing.T) {
	for _, errno := range []unix.Errno{unix.ENOSYS, unix.EPERM} {
		t.Run(unix.ErrnoName(errno), func(t *testing.T) {
			hosttest.FailCalls(t, errno, unix.SYS_PIDFD_OPEN)
			p := sleeper(t)

			if err := p.stop(t.Context()); err != nil || p.ended() || procstat.Of(p.pid).State != "T" {
				t.Fatalf("stop: %v, state %s", err, procstat.Of(p.pid).State)
			}
			p.resume()
			if p.stopped() {
				t.Error("the process was not resumed")
			}
			if err := p.kill(t.Context()); err != nil || !procstat.Of(p.pid).Exited() {
				t.Errorf("kill: %v, state %s", err, procstat.Of(p.pid).State)
			}
		})
	}
}

func TestReusedPIDGetsNoSignal(t *testing.T) {
	hosttest.FailCalls(t, unix.ENOSYS, unix.SYS_PIDFD_OPEN)
	other := sleeper(t)
	server := &process{pid: other.pid, fd: -1, started: "1"}

	if err := errors.Join(server.stop(t.Context()), server.kill(t.Context())); err != nil {
		t.Fatal(err)
	}
	if err := other.stop(t.Context()); err != nil || other.ended() {
		t.Errorf("the other process was killed: %v", err)
	}
}

// Root may run the command under the filter of the server's unit.
func TestSwitchUserUnderAFilter(t *testing.T) {
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	dir := t.TempDir()
	hosttest.WriteFile(t, dir, "journal", "{}")
	journal := filepath.Join(dir, "journal")
	if err := os.Chown(journal, 54321, 54321); err != nil {
		t.Fatal(err)
	}

	hosttest.KillOnCalls(t, unix.SYS_SETGROUPS, unix.SYS_SETRESUID)
	if err := switchUser(nil, journal); !errors.Is(err, os.ErrPermission) {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestStartAgainWhereCapsetKills(t *testing.T) {
	hosttest.KillOnCalls(t, unix.SYS_CAPSET)
	dir := t.TempDir()
	p := &process{dir: dir, ambient: []uintptr{unix.CAP_NET_BIND_SERVICE}}

	_, err := p.startAgain(t.Context(), hosttest.Tool(t, "mkdir"), []string{"mkdir", "started"})
	if _, missing := os.Stat(filepath.Join(dir, "started")); missing != nil {
		t.Errorf("the binary has not run: %v", err)
	}
}
