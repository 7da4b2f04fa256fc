//go:build amd64 || arm64

package sigaction

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// The test binary plays an application that has the habit named in habitEnv, and marks the file named in fileEnv.
const (
	habitEnv = "SIGACTION_TEST_HABIT"
	fileEnv  = "SIGACTION_TEST_FILE"
)

func TestMain(m *testing.M) {
	if habit := os.Getenv(habitEnv); habit != "" {
		play(habit, os.Getenv(fileEnv))
	}
	m.Run()
}

func play(habit, file string) {
	MarkStops(file, '!')

	stop := make(chan os.Signal, 2)
	sig := syscall.SIGTERM
	switch habit {
	case "has no handler":
	case "handles SIGINT":
		sig = syscall.SIGINT
		signal.Notify(stop, sig)
	case "handles SIGINT late":
		sig = syscall.SIGINT
		signal.Notify(stop, sig)
		MarkStops(file, '!')
	case "ignores it for a while":
		signal.Notify(stop, sig)
		signal.Ignore(sig)
		signal.Notify(stop, sig)
		RenewMarks()
	case "pauses marking":
		PauseMarks()
		signal.Notify(stop, sig)
	case "resumes marking":
		PauseMarks()()
		signal.Notify(stop, sig)
	case "handles SIGHUP":
		sig = syscall.SIGHUP
		signal.Notify(stop, sig)
	case "turns marking off":
		MarkStops("", 0)
		signal.Notify(stop, sig)
	case "survives a failed exec":
		Unhandle(sig)()
		restore, _ := Ignore(sig)
		restore()
		signal.Notify(stop, sig)
	default:
		signal.Notify(stop, sig)
	}

	syscall.Kill(os.Getpid(), sig)
	select {
	case <-stop:
		os.Exit(len(stop)) // not 0 if the signal came twice
	case <-time.After(time.Minute):
		os.Exit(3)
	}
}

func run(habit, file, prelude string) string {
	cmd := exec.Command("sh", "-c", prelude+`exec "$0"`, os.Args[0])
	cmd.Env = append(os.Environ(), habitEnv+"="+habit, fileEnv+"="+file)
	out, _ := cmd.CombinedOutput()
	return fmt.Sprint(string(out), cmd.ProcessState)
}

func TestMarkStops(t *testing.T) {
	const exited = "exit status 0"
	for _, c := range []struct {
		habit, prelude, end string
		marked              bool
	}{
		{habit: "exits at once", end: exited, marked: true},
		{habit: "handles SIGINT", end: exited, marked: !signal.Ignored(syscall.SIGINT)},
		{habit: "handles SIGINT late", prelude: "trap '' INT; ", end: exited, marked: true},
		{habit: "has no handler", end: "signal: terminated", marked: true},
		{habit: "survives a failed exec", end: exited, marked: true},
		{habit: "ignores it for a while", end: exited, marked: true},
		{habit: "pauses marking", end: exited},
		{habit: "resumes marking", end: exited, marked: true},
		{habit: "handles SIGHUP", end: exited},
		{habit: "turns marking off", end: exited},
	} {
		t.Run(c.habit, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "marks")
			if err := os.WriteFile(file, []byte("header"), 0o600); err != nil {
				t.Fatal(err)
			}

			if end := run(c.habit, file, c.prelude); end != c.end {
				t.Errorf("the process ended with %q, want %q", end, c.end)
			}

			text, _ := os.ReadFile(file)
			if marked := len(text) > len("header") && string(text[:7]) == "header!"; marked != c.marked {
				t.Errorf("the file has %q", text)
			}
		})
	}
}

// The handler creates no file, follows no link, and does not wait for the reader of a FIFO.
func TestMarkStopsWritesOnlyToAnExistingFile(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	for _, err := range []error{
		os.WriteFile(path("target"), nil, 0o600),
		os.Symlink("target", path("link")),
		syscall.Mkfifo(path("fifo"), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}

	for _, name := range []string{"missing", "link", "fifo"} {
		if end := run("exits at once", path(name), ""); end != "exit status 0" {
			t.Errorf("%s: the process ended with %q", name, end)
		}
	}

	if _, err := os.Lstat(path("missing")); err == nil {
		t.Error("the file was created")
	}
	if text, _ := os.ReadFile(path("target")); len(text) > 0 {
		t.Errorf("the link's target has %q", text)
	}
}
