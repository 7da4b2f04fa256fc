package proctest

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/procstat"
)

// Variable is the environment variable that marks the processes started by a guarded test binary.
const Variable = "LEADERLAST_TEST_RUN"

// guardVariable makes the test binary run as the guardian process. Its value identifies the test run to clean up.
const guardVariable = "LEADERLAST_TEST_GUARD"

// Guard starts a guardian process that kills all descendants of the test binary when that exits, even if it is killed
// or times out. Call it in the first line of TestMain.
//
// The guardian recognizes a process by its parent, or by [Variable] in its inherited environment. Pass the variable
// explicitly to a process that has a custom environment and may outlive its parent.
func Guard() {
	if run := os.Getenv(guardVariable); run != "" {
		io.Copy(io.Discard, os.Stdin) // returns when the test binary has exited
		killAll(Variable + "=" + run)
		os.Exit(0)
	}
	if os.Getenv(Variable) != "" {
		return // a test started this process, so it already has a guardian
	}
	run := rand.Text()
	var pipe [2]int // the write end stays open until this process exits
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		panic(os.NewSyscallError("pipe2", err))
	}
	r := os.NewFile(uintptr(pipe[0]), "pipe")
	defer r.Close()
	// The guardian inherits no output that go test would wait for, and does not receive Ctrl-C.
	cmd := exec.Command("/proc/self/exe")
	cmd.Args = []string{"(ends what the tests in process " + strconv.Itoa(os.Getpid()) + " leave)"}
	cmd.Env = append(os.Environ(), guardVariable+"="+run)
	cmd.Dir, cmd.Stdin, cmd.SysProcAttr = "/", r, &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		panic(fmt.Sprintf("proctest: start the guardian of the tests: %v", err))
	}
	os.Setenv(Variable, run)
}

// killAll kills all processes that have entry in their environment, and their descendants. It keeps searching for a
// moment after the last kill, because a starting process briefly has no environment.
func killAll(entry string) {
	const pause = 10 * time.Millisecond
	begun := time.Now()
	for last := begun; time.Since(last) < 20*pause && time.Since(begun) < time.Minute; time.Sleep(pause) {
		for _, p := range freezeAll(entry) {
			p.Kill()
			last = time.Now()
		}
	}
}

// freezeAll sends SIGSTOP to the processes marked with entry and their descendants until it finds no new ones, and
// returns them all. Killing them at once could orphan a child that has not been found yet.
func freezeAll(entry string) []*os.Process {
	still := map[int]bool{}
	for {
		all, more := family(entry), false
		for _, p := range all {
			if !still[p.Pid] {
				p.Signal(syscall.SIGSTOP)
				still[p.Pid], more = true, true
			}
		}
		if !more {
			return all
		}
	}
}

// family returns the processes that have entry in their environment, and all their descendants.
func family(entry string) []*os.Process {
	all := Marked(entry)
	known := map[int]bool{}
	for _, p := range all {
		known[p.Pid] = true
	}
	for more := len(all) > 0; more; {
		more = false
		for _, pid := range processes() {
			if known[pid] || !known[parent(pid)] {
				continue
			}
			p, err := os.FindProcess(pid)
			if err == nil && known[parent(pid)] { // still the same process
				all, known[pid], more = append(all, p), true, true
			}
		}
	}
	return all
}

// Marked returns all other processes that were started with entry, such as KEY=value, in their environment.
func Marked(entry string) []*os.Process {
	var found []*os.Process
	for _, pid := range processes() {
		// Get the handle before reading the environment, because the PID may be reused.
		p, err := os.FindProcess(pid)
		if err != nil || pid == os.Getpid() {
			continue
		}
		env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // empty if the process has exited
		if strings.Contains("\x00"+string(env), "\x00"+entry+"\x00") {
			found = append(found, p)
		} else {
			p.Release()
		}
	}
	return found
}

func processes() (pids []int) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		if pid, err := strconv.Atoi(filepath.Base(dir)); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// parent returns the parent PID of a process, or 0 if the process has exited.
func parent(pid int) int {
	if s := procstat.Of(pid); !s.Exited() {
		return s.Parent
	}
	return 0
}
