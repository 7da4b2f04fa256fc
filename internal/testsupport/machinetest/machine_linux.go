package machinetest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// A Machine is a container that runs.
type Machine struct {
	Init int // PID of its first process, as seen from here

	t     testing.TB
	cmd   *exec.Cmd
	log   string
	ended chan struct{} // closed when it has
}

// Start starts a machine in which the directories of binds are there under the given
// paths, and in it a program, its first process. Options of systemd-nspawn may stand
// before that. Where systemd-nspawn or a right is missing the test is skipped, or fails if
// LEADERLAST_NOSKIP is set.
func Start(t testing.TB, binds map[string]string, program ...string) *Machine {
	t.Helper()
	hosttest.Needs(t, os.Getuid() == 0, "root")
	Needs(t, "systemd-nspawn", "systemd-container")
	Needs(t, "nsenter", "util-linux")
	args := []string{"--quiet", "--private-network", "--register=no", "--keep-unit",
		"--machine=" + fmt.Sprintf("test%d", os.Getpid()), "--volatile=yes", "--directory=/"}
	for inside, here := range binds {
		args = append(args, "--bind="+here+":"+inside)
	}
	log, err := os.Create(filepath.Join(t.TempDir(), "machine.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	m := &Machine{t: t, log: log.Name(), ended: make(chan struct{}), cmd: inGroups(ownGroups(t), "systemd-nspawn", append(args, program...)...)}
	m.cmd.Stdout, m.cmd.Stderr = log, log
	if err := m.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { m.cmd.Wait(); close(m.ended) }()
	t.Cleanup(m.Stop)
	m.Await("a first process", func() bool {
		m.Init = childOf(m.cmd.Process.Pid)
		program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", m.Init))
		return err == nil && filepath.Base(program) != "systemd-nspawn"
	})
	return m
}

// Needs skips a test that cannot run a tool, which a package of Debian has.
func Needs(t testing.TB, tool, pkg string) {
	t.Helper()
	_, err := exec.LookPath(tool)
	hosttest.Needs(t, err == nil, tool+": apt-get install "+pkg)
}

// Stop powers the machine off, as a power switch does if that takes too long.
func (m *Machine) Stop() {
	m.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-m.ended:
	case <-time.After(20 * time.Second):
		m.cmd.Process.Kill()
		<-m.ended
	}
}

// Idle is a first process that does nothing, and waits for those that lose their parents.
func Idle() []string { return []string{"/bin/sh", "-c", "while sleep 1000; do :; done"} }

// Ended is closed when the machine has ended.
func (m *Machine) Ended() <-chan struct{} { return m.ended }

// Await returns when done does, and fails the test if that takes too long or the machine
// ends.
func (m *Machine) Await(what string, done func() bool) {
	m.t.Helper()
	for limit := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		select {
		case <-m.ended:
		default:
			if time.Now().Before(limit) {
				continue
			}
		}
		text, _ := os.ReadFile(m.log)
		m.t.Fatalf("the machine does not come to have %s:\n%s", what, text)
	}
}

// childOf is the only child of a process; 0 if there is none yet.
func childOf(pid int) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for _, word := range strings.Fields(string(text)) {
		if child, err := strconv.Atoi(word); err == nil {
			return child
		}
	}
	return 0
}

func (m *Machine) command(script string) *exec.Cmd {
	cmd := exec.Command("nsenter", "--target", strconv.Itoa(m.Init), "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup",
		"/bin/sh", "-c", script)
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"}
	return cmd
}

// Run runs a shell command in the machine, as root, and returns what it says.
func (m *Machine) Run(script string) (string, error) {
	out, err := m.command(script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// Must is Run of what has to succeed.
func (m *Machine) Must(script string) string {
	m.t.Helper()
	out, err := m.Run(script)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// Dial connects to an address in the network of the machine.
func (m *Machine) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	type dialled struct {
		conn net.Conn
		err  error
	}
	done := make(chan dialled, 1)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with this goroutine
		ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.Init))
		if err == nil {
			defer ns.Close()
			err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
		}
		if err != nil {
			done <- dialled{nil, err}
			return
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		done <- dialled{conn, err}
	}()
	d := <-done
	return d.conn, d.err
}
