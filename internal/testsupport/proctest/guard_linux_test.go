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

// roleVariable makes the test binary act as a child process of a test.
const roleVariable = "PROCTEST_ROLE"

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVariable); role != "" {
		play(role)
	}
	Guard()
	os.Exit(m.Run())
}

// play prints the role of this process, and waits until its standard input is closed.
func play(role string) {
	switch role {
	case "server":
		start("watcher", os.Environ())
		start("probe", nil) // like an upgrade's probe, without the variable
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

// TestServers is a helper process that starts servers and then hangs.
func TestServers(t *testing.T) {
	if os.Getenv("PROCTEST_HANGS") == "" {
		t.Skip("for TestGuard")
	}
	start("server", os.Environ())
	start("predecessor", os.Environ())
	io.Copy(io.Discard, os.Stdin)
}

// No descendant survives the test binary, however that exits.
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
				limit *= 2 // it timed out before all processes had started
			}
		})
	}
}

// Processes that are still starting are killed too.
func TestGuardWhileTheyStart(t *testing.T) {
	for n := range 4 {
		ends(t, time.Minute, n, func(p *os.Process) { p.Kill() })
	}
}

// ends runs TestServers until n of its processes have printed their role, and reports whether all four had started.
func ends(t *testing.T, limit time.Duration, n int, end func(*os.Process)) bool {
	roles, output, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer roles.Close()
	in, life, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer life.Close() // stops any remaining processes
	cmd := exec.Command("/proc/self/exe", "-test.run=^TestServers$", "-test.timeout="+limit.String())
	cmd.Env = append(os.Environ(), Variable+"=", "PROCTEST_HANGS=1")
	cmd.Stdin, cmd.ExtraFiles = in, []*os.File{output}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Start()
	in.Close()
	output.Close()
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
	if rest, err := io.ReadAll(roles); err != nil { // EOF comes when the last process has exited
		t.Fatalf("of %q some are left: %q, %v", there, rest, err)
	}
	slices.Sort(there)
	return strings.Join(there, " ") == "probe replaced successor watcher"
}
