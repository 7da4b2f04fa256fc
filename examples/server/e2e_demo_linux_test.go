package main

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/showtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// startDemo starts the demo. If cached is set, it may reuse the binaries of another demo.
func startDemo(t testing.TB, cached bool, args ...string) *showtest.Demo {
	t.Helper()
	var env []string
	if cached {
		env = []string{showtest.CachingPath(t, builds)}
	}
	return showtest.Start(t, filepath.Join(built(t, demoOld), "kvd"), env, append([]string{"demo"}, args...)...)
}

func TestDemo(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	d := startDemo(t, false, "--json")
	if err := d.Wait(); err != nil {
		t.Fatalf("the demo ends with %v", err)
	}
	var s summary
	d.Summary(&s)
	if !s.OK || len(s.Problems) > 0 || s.VersionBefore != demoOld || s.VersionAfter != demoNew || s.PIDBefore != s.PIDAfter ||
		s.DigestBefore == s.DigestAfter || s.Companion != demoNew || s.Requests == 0 || s.Failed != 0 || s.Status != "finished" || len(s.Transcript) == 0 {
		t.Errorf("summary: %+v", s)
	}
	if d.Errs.Text() != "" {
		t.Errorf("--json also says: %s", d.Errs.Text())
	}
	d.Gone()
}

// Ctrl-C stops the demo at any point, and leaves nothing behind.
func TestDemoInterrupted(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	type moment struct {
		name   string
		when   string // interrupt after this output; at once if ""
		cached bool
	}
	for _, c := range []moment{
		{"while it builds", "", false},
		{"after the build", "built", true},
		{"while it packs", "$ kvd upgrade pack", true},
		{"while it serves", "serving", true},
		{"while it stages", "$ kvd upgrade stage", true},
		{"while it starts", "$ kvd upgrade start", true},
		{"while it upgrades", "started by admin", true},
		{"while it is on trial", "is on trial", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if testing.Short() {
				t.Skip("builds programs")
			}
			t.Parallel()
			d := startDemo(t, c.cached)
			if c.when != "" {
				d.Out.Await(c.when)
			} else {
				for limit := time.Now().Add(patience); ; {
					if building, _ := filepath.Glob(filepath.Join(d.Tmp, "*", "go-build*")); len(building) > 0 {
						break
					}
					if time.Now().After(limit) {
						t.Fatal("nothing is built")
					}
					time.Sleep(time.Millisecond)
				}
			}
			d.Interrupt()
			var exit *exec.ExitError
			if err := d.Wait(); !errors.As(err, &exit) || !exit.Exited() {
				t.Errorf("the demo ends with %v, want a code of its own", err)
			}
			d.Gone()
		})
	}
}

func TestDemoKept(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	d := startDemo(t, true, "--keep")
	if err := d.Wait(); err != nil {
		t.Fatalf("the demo ends with %v", err)
	}
	if len(d.Alive()) != 2 {
		t.Fatalf("processes %v are left, want the server and the watchdog of its observation", d.Alive())
	}
	manual, end := d.ManualSteps()
	if out := d.Shell(manual); !strings.Contains(out, "finished") || !strings.Contains(out, demoNew) {
		t.Errorf("the commands print:\n%s", out)
	}
	d.Shell(end)
	d.Ended()
	if dirs, err := filepath.Glob(filepath.Join(d.Tmp, "kvd-demo-*")); err != nil || len(dirs) > 0 {
		t.Errorf("left: %q", dirs)
	}
	if _, err := os.Stat(d.Tmp); errors.Is(err, fs.ErrNotExist) {
		t.Error("more was removed than it made")
	}
}
