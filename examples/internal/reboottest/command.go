package reboottest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A Command runs in the background, so that a test can act while it waits.
type Command struct {
	t      testing.TB
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

// Begin starts cmd, and kills it at the end of the test.
func Begin(t testing.TB, cmd *exec.Cmd) *Command {
	t.Helper()

	c := &Command{t: t, cmd: cmd, log: filepath.Join(t.TempDir(), "output"), exited: make(chan struct{})}
	log, err := os.Create(c.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()

	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(c.exited)
		cmd.Wait() // the result is in cmd.ProcessState
	}()

	t.Cleanup(func() {
		cmd.Process.Kill()
		<-c.exited
		if t.Failed() {
			t.Logf("%s: %v\n%s", cmd, cmd.ProcessState, c.Output())
		}
	})
	return c
}

// Output returns what the command has printed so far, as one line, so that its wrapping does not matter.
func (c *Command) Output() string {
	text, err := os.ReadFile(c.log)
	if err != nil {
		c.t.Error(err)
	}
	return strings.Join(strings.Fields(string(text)), " ")
}

// Exited reports whether the command has exited.
func (c *Command) Exited() bool {
	select {
	case <-c.exited:
		return true
	default:
		return false
	}
}

// Succeeded reports whether the command has exited with 0. Any other exit code fails the test.
func (c *Command) Succeeded() bool {
	c.t.Helper()

	if !c.Exited() {
		return false
	}
	c.Expect(0)
	return true
}

// Expect waits until the command has exited, and checks its exit code and that it has printed each of texts.
func (c *Command) Expect(code int, texts ...string) {
	c.t.Helper()

	await(c.t, c.cmd.String()+" has exited", c.Exited)
	if got := c.cmd.ProcessState.ExitCode(); got != code {
		c.t.Fatalf("%s: exit code %d, want %d", c.cmd, got, code)
	}

	for _, text := range texts {
		if !strings.Contains(c.Output(), text) {
			c.t.Errorf("%s has not printed %q", c.cmd, text)
		}
	}
}

// AwaitOutput waits until the command has printed text. It fails the test if the command exits without that.
func (c *Command) AwaitOutput(text string) {
	c.t.Helper()

	await(c.t, c.cmd.String()+" prints "+text, func() bool {
		exited := c.Exited()
		printed := strings.Contains(c.Output(), text)
		if exited && !printed {
			c.t.Fatalf("%s has exited without printing %q", c.cmd, text)
		}
		return printed
	})
}

// Signal sends signal to the command.
func (c *Command) Signal(signal os.Signal) {
	c.t.Helper()

	if err := c.cmd.Process.Signal(signal); err != nil {
		c.t.Fatal(err)
	}
}
