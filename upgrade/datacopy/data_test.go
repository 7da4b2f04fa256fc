package datacopy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/upgrade"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func read(path string) (string, error) {
	b, err := os.ReadFile(path)
	return string(b), err
}

// A copy is kept until the commit, and a format change refuses a rollback. Only a rollback inspects open data. The
// application's own hooks are still called.
func TestAttach(t *testing.T) {
	for _, format := range []string{"1", "2"} {
		path, open := filepath.Join(t.TempDir(), "kv"), false
		d := New(Config{Path: path, Version: "1.0.0", Logger: hclog.NewNullLogger(), Format: func(of string) (string, error) {
			if open {
				t.Error("Format is called while the data are open")
			}
			return read(of)
		}})
		write(t, path, "1")
		if err := d.Prepare(&upgrade.Started{UpgradedFrom: "0.9.0"}); err != nil {
			t.Fatal(err)
		}
		write(t, path, format)
		open = true
		called := ""
		note := func(who string) func(context.Context) error {
			return func(context.Context) error { called += who; return nil }
		}
		c := upgrade.Config{Stop: note("s"), Committed: note("c"), Readable: func(context.Context, string) error { called += "r"; return nil }}
		c.Restart.Confirm = func() { called += "a" }
		d.Attach(&c)
		c.Restart.Confirm()
		if _, found := d.CopyFor("0.9.0"); !found {
			t.Errorf("format %s: there is no copy after the trial", format)
		}
		open = false
		err := c.Readable(t.Context(), "0.9.0")
		if refused := err != nil && strings.Contains(err.Error(), "format 2"); refused != (format == "2") {
			t.Errorf("format %s: a rollback: %v", format, err)
		}
		err = errors.Join(c.Stop(t.Context()), c.Committed(t.Context()))
		if left, _ := os.ReadDir(filepath.Dir(path)); err != nil || len(left) != 1 {
			t.Errorf("format %s: after the commit: %v, %v", format, err, left)
		}
		if want := map[string]string{"1": "arsc", "2": "asc"}[format]; called != want {
			t.Errorf("format %s: hooks called: %q, want %q", format, called, want)
		}
	}
}

// The old binary makes the copy itself, but only if the application has closed the data successfully.
func TestStopLeavesACopy(t *testing.T) {
	for _, stop := range []error{nil, errors.New("busy")} {
		t.Chdir(t.TempDir())
		d := New(Config{Path: "kv", Version: "1.0.0", Logger: hclog.NewNullLogger()})
		path, _ := filepath.Abs("kv")
		write(t, path, "good")
		t.Chdir(t.TempDir()) // as servers do
		c := upgrade.Config{
			Drain: func(context.Context) (func(), error) { return nil, nil },
			Stop:  func(context.Context) error { write(t, path, "good to the end"); return stop },
		}
		d.Attach(&c)
		c.Restart.Confirm()
		if _, err := c.Drain(t.Context()); err != nil || c.Stop(t.Context()) != stop {
			t.Fatal(err)
		}
		if got, _ := read(path + ".copy.1.0.0"); (got == "good to the end") != (stop == nil) {
			t.Errorf("Stop has returned %v, and the copy is %q", stop, got)
		}
	}
}

// The code of the manual is that of the example, which compiles.
func TestManual(t *testing.T) {
	manual, err := read("../../docs/reference/data.md")
	example, e := read("example_test.go")
	if err := errors.Join(err, e); err != nil {
		t.Fatal(err)
	}
	for _, block := range strings.Split(manual, "```go\n")[1:] {
		code, _, _ := strings.Cut(block, "```")
		if words := func(s string) string { return strings.Join(strings.Fields(s), " ") }; !strings.Contains(words(example), words(code)) {
			t.Errorf("the example does not have:\n%s", code)
		}
	}
}
