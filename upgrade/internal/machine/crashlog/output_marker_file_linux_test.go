package crashlog

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// TestMain acts as the binary on trial if the environment requests that.
func TestMain(m *testing.M) {
	dir := os.Getenv("OUTPUT_TEST_DIR")
	if dir == "" {
		os.Exit(m.Run())
	}
	trace := traceIn(dir)
	own := func() {
		f, _ := os.Create(filepath.Join(dir, "own"))
		debug.SetCrashOutput(f, debug.CrashOptions{})
		f.Close()
	}
	for _, step := range os.Args[1:] {
		switch step {
		case "start":
			trace.Start()
		case "end":
			trace.End()
		case "own":
			own()
		case "panic":
			panic("boom")
		case "truncate":
			os.Stdout.Truncate(0)
		case "read":
			os.WriteFile(filepath.Join(dir, "read"), []byte(strings.Join(trace.Read(context.Background()), ",")), 0o600)
		default:
			fmt.Println(step)
		}
	}
}

func traceIn(dir string) Trace {
	return Trace{Program: binfile.Program{Path: filepath.Join(dir, "server")}, Run: "r1"}
}

// live creates a trace, and runs a process through the steps with a file for its standard output.
func live(t *testing.T, steps ...string) (dir string) {
	dir = t.TempDir()
	traceIn(dir).Create()
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(os.Args[0], steps...)
	cmd.Env, cmd.Stdout = []string{"OUTPUT_TEST_DIR=" + dir}, log
	_ = cmd.Run()
	return dir
}

func TestReadsOnlyOutputOfNewBinary(t *testing.T) {
	for steps, want := range map[string]string{
		"old start one start two end old end read": "one,two",
		"old start one read":                       "one",
		"old start end old read":                   "",
		"old old start one truncate two end read":  "two",
	} {
		if got, err := os.ReadFile(filepath.Join(live(t, strings.Fields(steps)...), "read")); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v; want %q", steps, got, err, want)
		}
	}
}

func TestAnApplicationKeepsItsCrashOutput(t *testing.T) {
	for _, steps := range []string{"start panic", "own start panic", "start own panic"} {
		dir := live(t, strings.Fields(steps)...)
		own, _ := os.ReadFile(filepath.Join(dir, "own"))
		ours, hasOwn := strings.Join(traceIn(dir).Read(t.Context()), "\n"), strings.Contains(steps, "own")
		if strings.HasPrefix(string(own), "panic: boom") != hasOwn || strings.HasPrefix(ours, "panic: boom") == hasOwn {
			t.Errorf("%s: the application has %q, and the trace %q", steps, own, ours)
		}
	}
}

func TestTraceOfAnotherRunDoesNotCount(t *testing.T) {
	trace := traceIn(live(t, "start", "panic"))
	trace.Run = "r2"
	if trace.Read(t.Context()) != nil {
		t.Error("the panic of r1 is told of r2")
	}
}
