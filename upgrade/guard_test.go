package upgrade

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// dies is the end of a process that nobody asked for.
func (p *process) dies() {
	p.started.Trial.End()
	p.kill(errKilled)
	<-p.ended
}

// swapped is a machine whose new program has been put in place, and whose process
// is gone.
func swapped(t *testing.T) *machine {
	m := newMachine(t)
	p := m.boot()
	stage(t, p, "1.1.0")
	if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
		t.Fatal(err)
	}
	<-p.ended
	if m.installed() != "1.1.0" {
		t.Fatal("nothing was replaced")
	}
	return m
}

// start is Boot and nothing else.
func (m *machine) start() (*Started, error) {
	m.t.Helper()
	s := guard.NewStarted(guard.Identity{Product: "kvd", Version: m.installed()})
	s.Process.Start = func(string) error { return errKilled }
	p, err := ProgramAt(m.path)
	if err != nil {
		m.t.Fatal(err)
	}
	return hosted(s, s.BootAs(p.inner()))
}

// Nobody reads a program that is just taking over from the old one: the clients that have
// waited need the core.
func TestNewProgramIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := swapped(t)
		b, err := os.ReadFile(m.path)
		if err != nil {
			t.Fatal(err)
		}
		s, err := m.start()
		defer s.guard.Trial.End()
		if err == nil {
			err = os.WriteFile(m.path, []byte("other bytes in the same file"), 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.Program.Digest(t.Context()); err != nil || got != archive.DigestOf(b) {
			t.Errorf("%s, %v", got, err)
		}
	})
}

// A program that dies at each start is put back at the one after the third, and
// the cluster is told by the old one.
func TestPutBackAfterDeaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := swapped(t)
		for range 3 {
			s, err := m.start()
			if err != nil || s.UpgradedFrom != "1.0.0" {
				t.Fatalf("%+v, %v", s, err)
			}
			s.guard.Trial.End() // dead
		}
		started := ""
		s := guard.NewStarted(guard.Identity{Product: "kvd", Version: "1.1.0"})
		s.Process.Start = func(p string) error { started = p; return errKilled }
		p, err := ProgramAt(m.path)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.BootAs(p.inner()); !errors.Is(err, errKilled) || !strings.Contains(err.Error(), "ended 3 times within 1m0s") {
			t.Error(err)
		}
		if started != m.path || m.installed() != "1.0.0" {
			t.Errorf("started %q, installed %s", started, m.installed())
		}
		wantPutBack(t, m, "ended 3 times within 1m0s of its start")
	})
}

// wantPutBack boots the old program and expects it to tell.
func wantPutBack(t *testing.T, m *machine, why string) {
	t.Helper()
	p := m.boot()
	defer p.end()
	if s := p.started; s.PutBackFrom != "1.1.0" || !strings.Contains(s.PutBackWhy, why) || s.Identity.Version != "1.0.0" {
		t.Errorf("runs %s, put back from %q: %q; want %q", s.Identity.Version, s.PutBackFrom, s.PutBackWhy, why)
	}
	r, err := p.endOfRun()
	if err != nil || r.Status != tracking.Failed || r.Reason != "PutBack" || r.FailedMember != "m1" || !strings.Contains(r.FinalState, why) {
		t.Errorf("%v: the run is %s %s: %s", err, r.Status, r.Reason, r.FinalState)
	}
	synctest.Wait() // for what it writes after the end
	if left := m.leftovers(); len(left) > 0 {
		t.Errorf("left beside the program: %v", left)
	}
	// It is remembered, and refused unless somebody means it.
	if err := p.Unstage(t.Context(), UnstageOptions{}); err != nil {
		t.Fatal(err)
	}
	stage(t, p, "1.1.0")
	_, err = p.Start(t.Context(), StartOptions{})
	if no := wantRefusal(t, err, NotReady, "PrerequisiteFailed"); !strings.Contains(no.Message, "put back here before") {
		t.Error(no.Message)
	}
	if _, err := p.Start(t.Context(), StartOptions{Skip: []string{"failed-before"}}); err != nil {
		t.Error(err)
	}
}

// A start that lasts, or that ends because it was asked to, does not count.
func TestStartsThatLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := swapped(t)
		for i := range 10 {
			s, err := m.start()
			if err != nil {
				t.Fatal(err)
			}
			if i%2 == 0 {
				time.Sleep(time.Minute)
				synctest.Wait()
				s.guard.Trial.End()
			} else {
				s.AskedToEnd()
			}
		}
		if m.installed() != "1.1.0" {
			t.Errorf("installed %s", m.installed())
		}
	})
}

// What hangs before it serves is put back when its time is up.
func TestPutBackHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := swapped(t)
		s, err := m.start()
		if err != nil {
			t.Fatal(err)
		}
		defer s.guard.Trial.End()
		time.Sleep(30*time.Minute - time.Second)
		synctest.Wait()
		if m.installed() != "1.1.0" {
			t.Fatal("put back too early")
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if m.installed() != "1.0.0" {
			t.Fatalf("installed %s", m.installed())
		}
		wantPutBack(t, m, "did not come to serve within 30m0s")
	})
}

// What serves and is never ready, or not for long, is put back too.
func TestPutBackNeverWell(t *testing.T) {
	for name, ready := range map[string]func(age time.Duration) error{
		"never ready": func(time.Duration) error { return errors.New("no licence") },
		"flaps": func(age time.Duration) error {
			if age/(5*time.Second)%2 == 0 {
				return nil
			}
			return errors.New("no licence")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.edit = func(c *Config) {
					if started := c.Started; started.Identity.Version == "1.1.0" {
						begin := time.Now()
						c.Ready = func(context.Context) error { return ready(time.Since(begin)) }
					}
				}
				p := m.boot()
				stage(t, p, "1.1.0")
				if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
					t.Fatal(err)
				}
				<-p.ended
				q := m.boot()
				time.Sleep(30*time.Minute + time.Second)
				synctest.Wait()
				if m.installed() != "1.0.0" {
					t.Fatalf("installed %s after its time:\n%s", m.installed(), m.transcript())
				}
				q.dies()
				wantPutBack(t, m, "")
			})
		})
	}
}

// The host of a program that was put back is told until a start of it has come to
// Run: one that dies before may not have restored its data. Nothing is written
// before that, and what was done lasts then.
func TestPutBackToldUntilRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := swapped(t)
		for range 3 {
			s, err := m.start()
			if err != nil {
				t.Fatal(err)
			}
			s.guard.Trial.End() // dead
		}
		if _, err := m.start(); !errors.Is(err, errKilled) || m.installed() != "1.0.0" {
			t.Fatalf("installed %s: %v", m.installed(), err)
		}
		for i := range 3 {
			s, err := m.start()
			if err != nil || s.PutBackFrom != "1.1.0" || !strings.Contains(s.PutBackWhy, "ended 3 times") {
				t.Fatalf("start %d: %+v, %v", i, s, err)
			}
			if i == 1 { // something else is noted meanwhile
				if err := s.guard.Ledger.Edit(func(j *journal.Journal) { j.Floor++ }); err != nil {
					t.Fatal(err)
				}
			}
		}
		wantPutBack(t, m, "ended 3 times")
		s, err := m.start()
		if err != nil || s.PutBackFrom != "" {
			t.Errorf("told again after Run: %+v, %v", s, err)
		}
		s.guard.Trial.End() // the run that wantPutBack began may have come to the new program
	})
}
