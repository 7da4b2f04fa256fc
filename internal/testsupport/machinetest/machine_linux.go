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

// A Machine is a running container.
type Machine struct {
	Init int // PID of the container's init process, as seen from outside

	t     testing.TB
	cmd   *exec.Cmd
	log   string
	ended chan struct{} // closed when the container has exited
}

// Start starts a container with the given command line as its init process. Options for systemd-nspawn may precede the
// command. binds maps paths in the container to the directories to mount there. Without root or systemd-nspawn the test
// is skipped, or fails if LEADERLAST_NOSKIP is set.
func Start(t testing.TB, binds map[string]string, binary ...string) *Machine {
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
	m := &Machine{t: t, log: log.Name(), ended: make(chan struct{}), cmd: inGroups(ownGroups(t), "systemd-nspawn", append(args, binary...)...)}
	m.cmd.Stdout, m.cmd.Stderr = log, log
	if err := m.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { m.cmd.Wait(); close(m.ended) }()
	t.Cleanup(m.Stop)
	m.Await("a first process", func() bool {
		m.Init = childOf(m.cmd.Process.Pid)
		binary, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", m.Init))
		return err == nil && filepath.Base(binary) != "systemd-nspawn"
	})
	return m
}

// Needs skips the test if tool is not installed. pkg is the Debian package to suggest.
func Needs(t testing.TB, tool, pkg string) {
	t.Helper()
	_, err := exec.LookPath(tool)
	hosttest.Needs(t, err == nil, tool+": apt-get install "+pkg)
}

// Stop shuts the machine down, and kills it if that takes more than 20 seconds.
func (m *Machine) Stop() {
	m.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-m.ended:
	case <-time.After(20 * time.Second):
		m.cmd.Process.Kill()
		<-m.ended
	}
}

// Idle returns the command line of an init process that only reaps orphans.
func Idle() []string { return []string{"/bin/sh", "-c", "while sleep 1000; do :; done"} }

// Ended returns a channel that is closed when the machine has exited.
func (m *Machine) Ended() <-chan struct{} { return m.ended }

// Await waits until done returns true. It fails the test after a minute, or if the machine exits.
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

// childOf returns the PID of the only child of a process, or 0 if there is none yet.
func childOf(pid int) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for word := range strings.FieldsSeq(string(text)) {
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

// Run runs a shell command in the machine as root, and returns its combined output.
func (m *Machine) Run(script string) (string, error) {
	out, err := m.command(script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// Must is like Run, but fails the test if the command fails.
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
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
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
