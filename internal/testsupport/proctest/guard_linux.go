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

// Variable is in the environment of everything that a guarded test binary starts.
const Variable = "LEADERLAST_TEST_RUN"

// guardVariable makes a process of the test binary the guardian of the run that it
// names.
const guardVariable = "LEADERLAST_TEST_GUARD"

// Guard has everything end with this test binary that it starts, and what that
// starts in turn: also when the test binary is killed, or panics because its time is
// up. It is the first line of TestMain.
//
// What belongs to it is known by Variable in its environment, which children
// inherit, and by its parent. One that is started with an environment of its own, and
// may outlive its parent, has to be given the variable.
func Guard() {
	if run := os.Getenv(guardVariable); run != "" {
		io.Copy(io.Discard, os.Stdin) // ends when the test binary has ended
		endAll(Variable + "=" + run)
		os.Exit(0)
	}
	if os.Getenv(Variable) != "" {
		return // a test has started this process: it has a guardian
	}
	run := rand.Text()
	var pipe [2]int // the other end is closed when this process has ended
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		panic(os.NewSyscallError("pipe2", err))
	}
	r := os.NewFile(uintptr(pipe[0]), "pipe")
	defer r.Close()
	// It holds nothing that go test waits for, and hears no Ctrl-C.
	cmd := exec.Command("/proc/self/exe")
	cmd.Args = []string{"(ends what the tests in process " + strconv.Itoa(os.Getpid()) + " leave)"}
	cmd.Env = append(os.Environ(), guardVariable+"="+run)
	cmd.Dir, cmd.Stdin, cmd.SysProcAttr = "/", r, &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		panic(fmt.Sprintf("proctest: start the guardian of the tests: %v", err))
	}
	os.Setenv(Variable, run)
}

// endAll ends all processes that belong to a run, until none is seen any more. One
// that is just being started may have no environment for a moment.
func endAll(entry string) {
	const pause = 10 * time.Millisecond
	begun := time.Now()
	for last := begun; time.Since(last) < 20*pause && time.Since(begun) < time.Minute; time.Sleep(pause) {
		for _, p := range stopped(entry) {
			p.Kill()
			last = time.Now()
		}
	}
}

// stopped is family once all of it stands still. Whoever were killed before that could
// leave a child that nobody looked for.
func stopped(entry string) []*os.Process {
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

// family is Marked and all descendants of those.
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

// Marked returns the processes that were started with an entry, such as KEY=value,
// in their environment, but for this one.
func Marked(entry string) []*os.Process {
	var found []*os.Process
	for _, pid := range processes() {
		// First the process, then its environment: the number may be another's soon.
		p, err := os.FindProcess(pid)
		if err != nil || pid == os.Getpid() {
			continue
		}
		env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // none if it has ended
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

// parent is that of a process; 0 if it has ended.
func parent(pid int) int {
	if s := procstat.Of(pid); !s.Exited() {
		return s.Parent
	}
	return 0
}
