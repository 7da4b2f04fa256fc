package turn_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// externalChanges are changes to the files during a trial, each with the reason why the binary is then not rolled back.
var externalChanges = map[string]struct {
	does func(t *testing.T, m *Machine)
	why  string
	runs string // the version that is installed in the end
}{
	"another binary is installed": {func(t *testing.T, m *Machine) {
		installExternally(t, m.Path, Script("1.2.0"))
	}, "was replaced externally, and is left in place", "1.2.0"},
	"the previous binary is truncated": {func(t *testing.T, m *Machine) {
		installExternally(t, previousOf(m), Script("1.0.0")[:5])
	}, "is not the previous binary", "1.1.0"},
	"the previous binary was replaced": {func(t *testing.T, m *Machine) {
		installExternally(t, previousOf(m), Script("1.2.0"))
	}, "is not the previous binary", "1.1.0"},
	"the previous binary is gone": {func(t *testing.T, m *Machine) {
		if err := os.Remove(previousOf(m)); err != nil {
			t.Fatal(err)
		}
	}, "no previous binary is kept to roll back to", "1.1.0"},
}

func previousOf(m *Machine) string { return Program{Path: m.Path}.PreviousPath() }

// installExternally puts a binary at path, as a package manager does.
func installExternally(t *testing.T, path, text string) {
	t.Helper()
	next := filepath.Join(hosttest.FastDir(t), "next")
	if err := os.WriteFile(next, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(next, path); err != nil {
		t.Fatal(err)
	}
}

// A rollback neither replaces a manually installed binary nor restores a damaged one. The failing binary is then left
// in place, and its member's turn fails.
func TestLocalRollbackRechecksFiles(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range externalChanges {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := Swapped(t)
				m.Edit = func(c *Config) { c.Ready = func(context.Context) error { return errors.New("no licence") } }
				p := m.Boot()
				defer p.End()
				time.Sleep(time.Minute)
				c.does(t, m)
				r, err := p.EndOfRun()
				if err != nil || r.Status != tracking.Failed || r.Reason != "NoWayBack" ||
					!strings.Contains(r.FinalState, "no licence, 30m0s after its start, and is left in place") || !strings.Contains(r.FinalState, c.why) {
					t.Errorf("%v: the run is %s %s: %s", err, r.Status, r.Reason, r.FinalState)
				}
				if got := m.Installed(); got != c.runs {
					t.Errorf("%s lies at the path, want %s", got, c.runs)
				}
			})
		})
	}
}

// A binary that is still unhealthy is rolled back as soon as that becomes possible.
func TestLocalRollbackIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		s, err := m.Start()
		if err != nil {
			t.Fatal(err)
		}
		defer GuardOf(s).Trial.End()
		installExternally(t, previousOf(m), "oops")
		time.Sleep(40 * time.Minute)
		synctest.Wait()
		if got := m.Installed(); got != "1.1.0" {
			t.Fatalf("%s lies at the path", got)
		}
		installExternally(t, previousOf(m), Script("1.0.0"))
		time.Sleep(5 * time.Minute)
		synctest.Wait()
		WantRolledBack(t, m, "did not become ready within 30m0s")
	})
}

// The old process of a hand-over makes the same checks before it restores its binary.
func TestFailedHandOverRechecksFiles(t *testing.T) {
	for name, c := range externalChanges {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := HandOverScenario{}
				h.After = func(*Proc) { c.does(t, h.Machine) }
				p := overlapping(t, &h)
				defer p.End()
				r, err := p.EndOfRun()
				if err != nil || r.Status != tracking.Failed || r.Reason != "RestartFailed" || !strings.Contains(r.FinalState, c.why) {
					t.Errorf("%v: the run is %s %s: %s", err, r.Status, r.Reason, r.FinalState)
				}
				if got := h.Installed(); got != c.runs || h.Over != "" {
					t.Errorf("%s lies at the path, want %s; started over: %q", got, c.runs, h.Over)
				}
			})
		})
	}
}
