package enginetest

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Put installs the binary of version without the engine, as a package manager would.
func (m *Machine) Put(version string) {
	m.T.Helper()
	if err := errors.Join(os.WriteFile(m.Path+".new", []byte(Script(version)), 0o755), os.Rename(m.Path+".new", m.Path)); err != nil {
		m.T.Fatal(err)
	}
}

// UnhealthyOnTrial returns a machine and its process, whose new binary is on trial and never becomes ready. The process
// cannot reach the record while away is true.
func UnhealthyOnTrial(t *testing.T, away *atomic.Bool) (*Machine, *Proc) {
	m := NewMachine(t)
	m.Edit = func(c *upgrade.Config) {
		if c.Started.Identity.Version != "1.1.0" {
			return
		}
		c.Ready = func(context.Context) error { return errors.New("no licence") }
		c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
			if away.Load() {
				return false, errors.New("no quorum")
			}
			return true, nil
		})
	}
	p := m.Boot()
	Stage(t, p, "1.1.0")
	if _, err := p.Start(t.Context(), upgrade.StartOptions{}); err != nil {
		t.Fatal(err)
	}
	<-p.Ended
	q := m.Boot()
	time.Sleep(time.Minute)
	synctest.Wait()
	return m, q
}

// Swapped returns a machine in the middle of an upgrade: 1.1.0 is installed, but has not started yet.
func Swapped(t *testing.T) *Machine {
	m := NewMachine(t)
	p := m.Boot()
	Stage(t, p, "1.1.0")
	if _, err := p.Start(t.Context(), upgrade.StartOptions{}); err != nil {
		t.Fatal(err)
	}
	<-p.Ended
	if m.Installed() != "1.1.0" {
		t.Fatal("nothing was replaced")
	}
	return m
}

// Start simulates only the call of upgrade.Boot, without an engine. The error wraps ErrKilled if it rolls back.
func (m *Machine) Start() (*upgrade.Started, error) {
	m.T.Helper()
	s := guard.NewStarted(guard.Identity{Product: "kvd", Version: m.Installed()})
	s.Process.Start = func(string) error { return ErrKilled }
	p, err := upgrade.ProgramAt(m.Path)
	if err != nil {
		m.T.Fatal(err)
	}
	return WrapStarted(s, s.BootAs(Inner(p)))
}

// Begun returns a machine and its first process, which has staged 1.1.0 and started the upgrade.
func Begun(t *testing.T, edit func(*upgrade.Config)) (*Machine, *Proc) {
	t.Helper()
	m := NewMachine(t)
	m.Edit = edit
	p := m.Boot()
	Stage(t, p, "1.1.0")
	if _, err := p.Start(t.Context(), upgrade.StartOptions{By: "jane"}); err != nil {
		t.Fatal(err)
	}
	return m, p
}

// UnreadyAs makes the Ready hook fail with why, if c belongs to a binary of version.
func UnreadyAs(c *upgrade.Config, version, why string) {
	if c.Started.Identity.Version == version {
		c.Ready = func(context.Context) error { return errors.New(why) }
	}
}

// DiesAtEachStart simulates crashes of the installed binary until it is rolled back.
func (m *Machine) DiesAtEachStart() {
	m.T.Helper()
	for range 3 {
		s, err := m.Start()
		if err != nil {
			m.T.Fatal(err)
		}
		GuardOf(s).Trial.End() // simulates a crash
	}
	if _, err := m.Start(); !errors.Is(err, ErrKilled) {
		m.T.Fatal(err)
	}
}

// A HandOverScenario configures and observes a simulated hand-over, in which the old process keeps serving while its
// successor starts.
type HandOverScenario struct {
	*Machine
	Next     func(*upgrade.Config) // edits the successor's Config
	After    func(*Proc)           // runs while the successor lives; the successor dies when it returns
	Fails    error                 // an additional error for Restart to return
	Confirms int                   // the successor's calls of Confirm
	Hooks    int                   // the old binary's calls of Drain and Stop
	Over     string                // path of the binary that replaced the old process, if any
	Left     bool                  // the successor has rolled itself back
}

// Rewrite edits the journal on disk, as if another binary had written it.
func (m *Machine) Rewrite(change func(*journal.Journal)) {
	m.T.Helper()
	p, err := upgrade.ProgramAt(m.Path)
	if err != nil {
		m.T.Fatal(err)
	}
	j, err := journal.Load(Inner(p))
	if err == nil {
		change(&j)
		err = j.Save(Inner(p))
	}
	if err != nil {
		m.T.Fatal(err)
	}
}
