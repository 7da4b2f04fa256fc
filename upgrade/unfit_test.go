package upgrade_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/capabilities"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Some capabilities, by the numbers of Linux.
const (
	lowPorts   = capabilities.Set(1 << 10)
	rawSockets = capabilities.Set(1 << 13)
	every      = ^capabilities.Set(0)
)

// A firstStart describes the first start of a new binary that must have lowPorts and rawSockets.
type firstStart struct {
	calls      string // the version that it reports; 1.1.0 if ""
	privileges *guard.Privileges
	freely     bool // without a guard
	closed     bool // it has called NoWayBack
	started    bool // set if the installed binary was started in its place
}

func (c *firstStart) boot(t *testing.T, m *Machine) (*Started, error) {
	t.Helper()
	p, err := ProgramAt(m.Path)
	if err != nil {
		t.Fatal(err)
	}
	j, err := journal.Load(Inner(p))
	if err != nil || j.Guard == nil {
		t.Fatalf("%+v, %v", j, err)
	}
	j.Guard.Capabilities, j.NoWayBack = lowPorts|rawSockets, c.closed
	if c.freely {
		j.Guard = nil
	}
	if err := j.Save(Inner(p)); err != nil {
		t.Fatal(err)
	}
	if c.calls == "" {
		c.calls = "1.1.0"
	}
	s := guard.NewStarted(guard.Identity{Product: "kvd", Version: c.calls})
	s.Privileges = c.privileges
	s.Process.Start = func(string) error { c.started = true; return ErrKilled }
	return WrapStarted(s, s.BootAs(Inner(p)))
}

// A start that can never succeed is rolled back immediately.
func TestUnfit(t *testing.T) {
	for name, c := range map[string]struct {
		firstStart
		why string
	}{
		"another version":      {firstStart{calls: "1.1.0-other"}, `reports version "1.1.0-other", not "1.1.0"`},
		"one capability less":  {firstStart{privileges: &guard.Privileges{Permitted: every &^ rawSockets, Attainable: every}}, "runs without " + rawSockets.String() + ", which"},
		"without capabilities": {firstStart{privileges: &guard.Privileges{Attainable: every}}, "runs without " + (lowPorts | rawSockets).String() + ", which the previous binary had"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := Swapped(t)
				if _, err := c.boot(t, m); !errors.Is(err, ErrKilled) || !strings.HasPrefix(err.Error(), "upgrade: kvd 1.1.0 "+c.why) {
					t.Error(err)
				}
				if !c.started || m.Installed() != "1.0.0" {
					t.Errorf("started %v, installed %s", c.started, m.Installed())
				}
				WantRolledBack(t, m, c.why)
			})
		})
	}
}

// There is no rollback if automatic rollback is off, or if the previous binary can no longer read the data.
func TestUnfitStays(t *testing.T) {
	for name, c := range map[string]struct {
		firstStart
		stuck string
	}{
		"irreversible": {firstStart{calls: "2", closed: true}, `reports version "2", not "1.1.0", and the previous binary cannot read its data any more`},
		"no guard":     {firstStart{calls: "2", freely: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := Swapped(t)
				s, err := c.boot(t, m)
				defer GuardOf(s).Trial.End()
				if err != nil || c.started || m.Installed() != "1.1.0" || s.Stuck != c.stuck {
					t.Errorf("started %v, installed %s, stuck %q: %v", c.started, m.Installed(), s.Stuck, err)
				}
			})
		})
	}
}

// A process that lacks nothing through its binary's fault gets an ordinary trial.
func TestFit(t *testing.T) {
	for name, r := range map[string]*guard.Privileges{
		"all that it has to have": {Permitted: lowPorts | rawSockets, Attainable: every},
		"more than that":          {Permitted: every, Attainable: every},
		"less, as no file gives":  {Permitted: lowPorts, Attainable: lowPorts},
		"none, as no file gives":  {},
		"not known":               nil,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := Swapped(t)
				s, err := (&firstStart{privileges: r}).boot(t, m)
				defer GuardOf(s).Trial.End()
				if err != nil || s.UpgradedFrom != "1.0.0" || s.Stuck != "" {
					t.Errorf("upgraded from %q, stuck %q: %v", s.UpgradedFrom, s.Stuck, err)
				}
			})
		})
	}
}
