package showtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

// A Demo is a running demo command. It has its own process group, as it would in a terminal.
type Demo struct {
	Tmp  string // the demo's TMPDIR
	Out  *Output
	Errs *Output

	t    testing.TB
	mark string // environment entry of every process that the demo starts
	cmd  *exec.Cmd
	end  chan error
}

// Start starts a demo, with env added to its environment. All its processes are killed at the end of the test.
func Start(t testing.TB, binary string, env []string, args ...string) *Demo {
	t.Helper()
	d := &Demo{
		t:    t,
		Tmp:  t.TempDir(),
		mark: fmt.Sprintf("SHOWTEST_MARK=%s-%d", t.Name(), time.Now().UnixNano()),
		Out:  NewOutput(t),
		Errs: NewOutput(t),
		end:  make(chan error, 1),
	}

	d.cmd = exec.Command(binary, args...)
	d.cmd.Env = append(os.Environ(), "TMPDIR="+d.Tmp, d.mark)
	d.cmd.Env = append(d.cmd.Env, env...)
	d.cmd.Stdout = d.Out
	d.cmd.Stderr = d.Errs
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	d.cmd.WaitDelay = 5 * time.Second // a server left by --keep does not hold our pipes
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { d.end <- d.cmd.Wait() }()

	t.Cleanup(func() {
		for _, p := range proctest.Marked(d.mark) {
			p.Kill()
		}
		if t.Failed() {
			t.Logf("the demo said:\n%s%s", d.Out.Text(), d.Errs.Text())
		}
	})
	return d
}

// Wait waits for the demo to exit, and returns the result of exec.Cmd.Wait.
func (d *Demo) Wait() error {
	d.t.Helper()
	select {
	case err := <-d.end:
		return err
	case <-time.After(2 * Patience):
		d.t.Fatal("the demo does not end")
		return nil
	}
}

// Interrupt simulates Ctrl-C, by sending SIGINT to the demo's whole process group.
func (d *Demo) Interrupt() {
	d.t.Helper()
	if err := syscall.Kill(-d.cmd.Process.Pid, syscall.SIGINT); err != nil {
		d.t.Fatal(err)
	}
}

// Summary decodes the demo's output into v. The output must be one JSON object without unknown keys.
func (d *Demo) Summary(v any) {
	d.t.Helper()
	dec := json.NewDecoder(strings.NewReader(d.Out.Text()))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		d.t.Fatal(err)
	}
	if dec.More() {
		d.t.Error("--json prints more than one object")
	}
}

// Alive returns the PIDs of the demo and of its descendants that are still running.
func (d *Demo) Alive() (pids []int) {
	for _, p := range proctest.Marked(d.mark) {
		pids = append(pids, p.Pid)
		p.Release()
	}
	return pids
}

// Gone fails the test if the demo has left a process or a temporary file.
func (d *Demo) Gone() {
	d.t.Helper()
	for _, pid := range d.Alive() {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		d.t.Errorf("process %d is left: %s", pid, bytes.ReplaceAll(line, []byte{0}, []byte{' '}))
	}
	files, err := os.ReadDir(d.Tmp)
	if err != nil {
		d.t.Fatal(err)
	}
	for _, f := range files {
		d.t.Errorf("%s is left", f.Name())
	}
}

// ManualSteps returns the two scripts that a demo prints with --keep: one to continue manually, and one to clean up.
func (d *Demo) ManualSteps() (goOn, end string) {
	d.t.Helper()
	_, hints, _ := strings.Cut(d.Out.Text(), "Go on by hand:\n")
	goOn, end, found := strings.Cut(hints, "End it and remove everything:\n")
	if !found {
		d.t.Fatal("it does not say how to go on")
	}
	return strings.ReplaceAll(goOn, "tail -f ", "tail -n1 "), end
}

// Shell runs a shell script and returns its output. It fails the test if a command fails.
func (d *Demo) Shell(script string) string {
	d.t.Helper()
	cmd := exec.Command("sh", "-c", "set -e\n"+script)
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.t.Fatalf("what it says to do fails: %v\n%s\n%s", err, script, out)
	}
	return string(out)
}

// Ended waits until all processes of the demo have exited.
func (d *Demo) Ended() {
	d.t.Helper()
	servertest.Await(d.t, Patience, "all processes of the demo have exited", func() bool { return len(d.Alive()) == 0 })
}
