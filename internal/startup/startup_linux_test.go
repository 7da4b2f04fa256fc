package startup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// role makes the test binary a process that does one thing and prints what it has seen.
const role = "STARTUP_TEST_ROLE"

// The main thread never gets a private umask, so other goroutines are kept off it.
func init() { runtime.LockOSThread() }

func TestMain(m *testing.M) {
	if os.Args[len(os.Args)-1] == "empty" && len(os.Environ()) == 0 {
		os.Setenv("LOADED", "1")
		fmt.Printf("%q", initialEnviron())
		return
	}
	switch os.Getenv(role) {
	case "failed exec":
		failedExec()
	case "fork":
		fork()
	case "jobs":
		jobs()
	case "variables":
		variables()
	case "rearmed timer":
		execWithRearmedTimer()
	case "pending signals":
		execWithPendingSignals()
	default:
		m.Run()
	}
}

// play runs a shell line, and then the test binary in the named role.
func play(t *testing.T, name, line string) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", line+`; exec "$0"`, self)
	cmd.Env = []string{role + "=" + name}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return strings.TrimSpace(string(out))
}

func failedExec() {
	Record()
	os.Chdir("/")
	unix.Umask(0o077)
	unix.Setitimer(unix.ItimerProf, unix.MakeItimerval(time.Hour, time.Hour))
	state := func() string {
		var files unix.Rlimit
		unix.Getrlimit(unix.RLIMIT_NOFILE, &files)
		dir, _ := os.Getwd()
		timer, _ := unix.Getitimer(unix.ItimerProf)
		return fmt.Sprint(files.Cur, dir, *readUmask(), timer.Interval)
	}
	before, s := state(), Get()
	err := s.Exec("/dev/null", s.Dir, nil)
	fmt.Print(errors.Is(err, syscall.EACCES), " ", cmp.Diff(before, state()))
}

// An exec that fails leaves the limit of open files, directory, umask and timers as they were.
func TestFailedExec(t *testing.T) {
	if got := play(t, "failed exec", "ulimit -Sn 100; umask 022"); got != "true" {
		t.Error(got)
	}
}

func fork() {
	Record()
	unix.Umask(0o077)
	s := Get()
	s.Args = []string{"sh", "-c", "umask"}
	pid, _ := s.ForkExec("/bin/sh", &syscall.ProcAttr{Files: []uintptr{0, 1, 2}})
	unix.Wait4(pid, nil, 0, nil)
	fmt.Printf("%04o", *readUmask())
}

// The successor of a hand-over gets the umask of the start, and this process keeps its own.
func TestForkExec(t *testing.T) {
	if got := play(t, "fork", "umask 002"); got != "0002\n0077" {
		t.Errorf("%q", got)
	}
}

// jobs starts children that die with their thread, and prints how many have survived.
func jobs() {
	Record()
	s := Get()
	s.Args = []string{"cat"}
	r, w, _ := os.Pipe()
	defer r.Close()
	for range 50 {
		s.ForkExec("/bin/cat", &syscall.ProcAttr{Files: []uintptr{r.Fd(), 1, 2}, Sys: &syscall.SysProcAttr{Pdeathsig: unix.SIGKILL}})
	}
	threads, _ := os.ReadDir("/proc/self/task")
	w.Close()
	survived := 0
	for range 50 {
		var status unix.WaitStatus
		if _, err := unix.Wait4(-1, &status, 0, nil); err == nil && status == 0 {
			survived++
		}
	}
	fmt.Print(survived, " survived, threads reused: ", len(threads) < 50)
}

func TestForkExecKeepsItsThread(t *testing.T) {
	if got := play(t, "jobs", "export GOMAXPROCS=2"); got != "50 survived, threads reused: true" {
		t.Error(got)
	}
}

// A variable that is set before Record does not become part of an empty initial environment.
func TestEmptyEnvironment(t *testing.T) {
	if got := play(t, "", `exec env -i "$0" empty`); got != "[]" {
		t.Error(got)
	}
}

func variables() {
	Record()
	os.Clearenv()
	fmt.Println(Getenv("TAKEN"), Getenv("RENEWED"))
	Unsetenv("TAKEN")
	Setenv("RENEWED", "new")
	os.Setenv("OWN", "yes")
	os.Setenv("KEPT", "changed")
	fmt.Println(Without(Environ(), role, "PWD", "SHLVL", "_"))
}

// The library can read its variables even if the application removes them. The next binary gets the initial environment
// with the library's changes, and without the application's.
func TestOwnVariables(t *testing.T) {
	want := "once old\n[KEPT=first RENEWED=new]"
	if got := play(t, "variables", "export KEPT=first TAKEN=once RENEWED=old"); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

func TestFirstOfTwoVariablesWins(t *testing.T) {
	got := withoutDuplicates([]string{"TWICE=1", "no value", "TWICE=2"})
	if diff := cmp.Diff([]string{"TWICE=1", "no value"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestWorkDir(t *testing.T) {
	first, later := t.TempDir(), t.TempDir()
	gone := filepath.Join(first, "gone")
	for _, c := range []struct {
		start Start
		want  string // "" for an error
	}{
		{Start{Dir: first, currentDir: later}, first},
		{Start{Dir: gone, currentDir: later}, later},
		{Start{DirErr: io.EOF, currentDir: later}, later},
		{Start{Dir: gone, currentDir: gone}, ""},
	} {
		if dir, err := c.start.WorkDir(); (err != nil) != (c.want == "") || err == nil && dir != c.want {
			t.Errorf("%+v: %s, %v", c.start, dir, err)
		}
	}
}
