package proctest

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// roleVariable makes a process of this test binary one of those that tests start.
const roleVariable = "PROCTEST_ROLE"

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVariable); role != "" {
		play(role)
	}
	Guard()
	os.Exit(m.Run())
}

// play is a process that says its role, and stays until its standard input ends.
func play(role string) {
	switch role {
	case "server":
		start("watcher", os.Environ())
		start("probe", nil) // as that of an upgrade, without the variable
		os.Setenv(roleVariable, "replaced")
		panic(syscall.Exec("/proc/self/exe", os.Args, os.Environ()))
	case "predecessor":
		start("successor", os.Environ())
		os.Exit(0)
	}
	fmt.Fprintln(os.NewFile(3, "pipe"), role)
	io.Copy(io.Discard, os.Stdin)
	os.Exit(0)
}

func start(role string, env []string) {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(env, roleVariable+"="+role)
	cmd.Stdin, cmd.ExtraFiles = os.Stdin, []*os.File{os.NewFile(3, "pipe")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		panic(err)
	}
}

// TestServers is one that hangs when it has started servers.
func TestServers(t *testing.T) {
	if os.Getenv("PROCTEST_HANGS") == "" {
		t.Skip("for TestGuard")
	}
	start("server", os.Environ())
	start("predecessor", os.Environ())
	io.Copy(io.Discard, os.Stdin)
}

// However a test binary ends, nothing that it has started stays.
func TestGuard(t *testing.T) {
	for name, end := range map[string]func(p *os.Process){
		"killed":      func(p *os.Process) { p.Kill() },
		"interrupted": func(p *os.Process) { syscall.Kill(-p.Pid, syscall.SIGINT) },
		"timed out":   func(*os.Process) {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			limit := time.Minute
			if name == "timed out" {
				limit = time.Second
			}
			for !ends(t, limit, 4, end) {
				limit *= 2 // it was over before all had been started
			}
		})
	}
}

// Nor does what is just being started.
func TestGuardWhileTheyStart(t *testing.T) {
	for n := range 4 {
		ends(t, time.Minute, n, func(p *os.Process) { p.Kill() })
	}
}

// ends runs TestServers until n of its processes have spoken, and reports whether all
// four were there.
func ends(t *testing.T, limit time.Duration, n int, end func(*os.Process)) bool {
	roles, said, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer roles.Close()
	in, life, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer life.Close() // ends those that are left
	cmd := exec.Command("/proc/self/exe", "-test.run=^TestServers$", "-test.timeout="+limit.String())
	cmd.Env = append(os.Environ(), Variable+"=", "PROCTEST_HANGS=1")
	cmd.Stdin, cmd.ExtraFiles = in, []*os.File{said}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Start()
	in.Close()
	said.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	var there []string
	lines := bufio.NewScanner(roles)
	roles.SetReadDeadline(time.Now().Add(time.Minute))
	for len(there) < n && lines.Scan() {
		there = append(there, lines.Text())
	}
	if err := lines.Err(); err != nil {
		t.Errorf("read the roles after %q: %v", there, err)
	}
	end(cmd.Process)
	cmd.Wait()
	roles.SetReadDeadline(time.Now().Add(20 * time.Second))
	if rest, err := io.ReadAll(roles); err != nil { // it ends with the last process that has it
		t.Fatalf("of %q some are left: %q, %v", there, rest, err)
	}
	slices.Sort(there)
	return strings.Join(there, " ") == "probe replaced successor watcher"
}
