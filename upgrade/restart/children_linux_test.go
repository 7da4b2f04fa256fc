package restart

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A child process does not fail Check. It causes a warning, unless KeepChildren is set.
func TestChildIsAWarning(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	child := exec.Command("sleep", "600")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer child.Wait()
	defer child.Process.Kill()
	for _, keep := range []bool{false, true} {
		s, err := New(Config{KeepChildren: keep})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Exec().Check(t.Context(), self); err != nil {
			t.Error(err)
		}
		for _, m := range []Method{s.Exec(), s.HandOver(HandOverConfig{})} {
			list := m.Warnings(t.Context())
			if warned := warns(list, child, "may then run twice"); warned == keep {
				t.Errorf("%s with KeepChildren %v: %v", m.Name, keep, list)
			}
		}
	}
}

// warns reports whether one of the warnings in list names child, and contains text.
func warns(list []error, child *exec.Cmd, text string) bool {
	name := fmt.Sprintf("(%d)", child.Process.Pid)
	return slices.ContainsFunc(list, func(err error) bool {
		return strings.Contains(err.Error(), name) && strings.Contains(err.Error(), text)
	})
}

// The test is not parallel, because a warning names only five children.
func TestWarningKnowsWhichChildrenLoseAPipe(t *testing.T) {
	tiertest.Slow(t)
	// Like a server's own standard output, this pipe has a descriptor that an exec leaves open.
	_, inherited, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()
	open, err := syscall.Dup(int(inherited.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(open)

	const killed, survives = "normally kills the child", "outlives the restart"
	for name, c := range map[string]struct {
		connect func(*exec.Cmd)
		want    string
	}{
		"output":           {connect: func(c *exec.Cmd) { c.Stdout = io.Discard }, want: killed},
		"errors":           {connect: func(c *exec.Cmd) { c.Stderr = io.Discard }, want: killed},
		"input":            {connect: func(c *exec.Cmd) { c.StdinPipe() }, want: killed},
		"inherited output": {connect: func(c *exec.Cmd) { c.Stdout = inherited }, want: survives},
	} {
		t.Run(name, func(t *testing.T) {
			child := exec.Command("sleep", "600")
			c.connect(child)
			if err := child.Start(); err != nil {
				t.Fatal(err)
			}
			defer child.Wait()
			defer child.Process.Kill()

			if list := newSockets(t, Config{}).Exec().Warnings(t.Context()); !warns(list, child, c.want) {
				t.Errorf("want %q: %v", c.want, list)
			}
		})
	}
}

// Children survive any number of execs. The new binary reaps the inherited ones, but not those that it started.
func TestChildrenAreReaped(t *testing.T) {
	t.Parallel()
	p := run(t, serverConfig{}, nil)
	p.command("child 600")
	p.command("child 0") // never waited for, so it becomes a zombie
	kids := p.command("fds").Kids
	p.restart()
	p.restart()
	p.command("child 0")
	own := slices.DeleteFunc(p.command("fds").Kids, func(pid string) bool { return slices.Contains(kids, pid) })
	lives := 0
	for _, pid := range kids {
		if line, _ := os.ReadFile("/proc/" + pid + "/cmdline"); strings.Contains(string(line), "600") {
			n, _ := strconv.Atoi(pid)
			syscall.Kill(n, syscall.SIGTERM)
			lives++
		}
	}
	if lives != 1 || len(own) != 1 {
		t.Fatalf("%d of %v live, and its own are %v", lives, kids, own)
	}
	for end := time.Now().Add(time.Minute); !slices.Equal(p.command("fds").Kids, own); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("its children are %v, want %v", p.command("fds").Kids, own)
		}
	}
}

// Without upgrade.Probe, the new binary gets the current environment.
func TestPresentEnvironment(t *testing.T) {
	t.Parallel()
	p := run(t, serverConfig{}, func(c *exec.Cmd) { c.Env = append(c.Env, "REMOVED=yes") })
	p.command("unsetenv REMOVED")
	p.command("setenv ADDED=yes")
	if env := p.restart().Env; slices.Contains(env, "REMOVED=yes") || !slices.Contains(env, "ADDED=yes") {
		t.Error(env)
	}
}
