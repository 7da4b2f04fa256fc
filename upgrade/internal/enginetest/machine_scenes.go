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

// Put has an operator put a program at the path, as a package manager does.
func (m *Machine) Put(version string) {
	m.T.Helper()
	if err := errors.Join(os.WriteFile(m.Path+".new", []byte(Script(version)), 0o755), os.Rename(m.Path+".new", m.Path)); err != nil {
		m.T.Fatal(err)
	}
}

// Unwell is a machine whose new program runs, is on trial, and never gets ready;
// the record is out of its reach while away.
func Unwell(t *testing.T, away *atomic.Bool) (*Machine, *Proc) {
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

// Swapped is a machine whose new program has been put in place, and whose process
// is gone.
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

// Start is Boot and nothing else.
func (m *Machine) Start() (*upgrade.Started, error) {
	m.T.Helper()
	s := guard.NewStarted(guard.Identity{Product: "kvd", Version: m.Installed()})
	s.Process.Start = func(string) error { return ErrKilled }
	p, err := upgrade.ProgramAt(m.Path)
	if err != nil {
		m.T.Fatal(err)
	}
	return Hosted(s, s.BootAs(Inner(p)))
}

// Begun is a machine whose first process has staged 1.1.0 and started it.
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

// UnreadyAs makes the program of that version say that it is not ready.
func UnreadyAs(c *upgrade.Config, version, why string) {
	if c.Started.Identity.Version == version {
		c.Ready = func(context.Context) error { return errors.New(why) }
	}
}

// DiesAtEachStart has the program at the path use up its starts: it is put back.
func (m *Machine) DiesAtEachStart() {
	m.T.Helper()
	for range 3 {
		s, err := m.Start()
		if err != nil {
			m.T.Fatal(err)
		}
		GuardOf(s).Trial.End() // dead
	}
	if _, err := m.Start(); !errors.Is(err, ErrKilled) {
		m.T.Fatal(err)
	}
}

// A Handed is a server that starts its next program while it serves on.
type Handed struct {
	*Machine
	Next  func(*upgrade.Config) // of the successor
	After func(*Proc)           // it runs; returns when it is to be seen dead
	Fails error                 // Restart returns it beside the end of the successor
	Heard int                   // words of the successor that it is confirmed
	Hooks int                   // calls of Drain and Stop of the old program
	Over  string                // what was started in place of the old process
	Left  bool                  // the successor put something back by itself
}

// Rewrite changes the journal beside the program, as another program might have
// written it.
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
