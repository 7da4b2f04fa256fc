package binaries_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// rollingBack returns a machine that was upgraded to 1.1.0, and whose rollback has just installed 1.0.0.
func rollingBack(t *testing.T) *Machine {
	t.Helper()
	m := Swapped(t)
	p := m.Boot()
	if r, err := p.EndOfRun(); err != nil || r.Status != tracking.Finished {
		t.Fatalf("%v: %s", err, r.FinalState)
	}
	if _, err := p.Rollback(t.Context(), api.RollbackOptions{}); err != nil {
		t.Fatal(err)
	}
	<-p.Ended
	if m.Installed() != "1.0.0" {
		t.Fatalf("installed %s:\n%s", m.Installed(), m.Transcript())
	}
	return m
}

// However a rollback is undone, its target is kept. It is then refused as failed, unless the operator insists.
func TestRollbackKeepsItsTarget(t *testing.T) {
	for name, failTarget := range map[string]func(m *Machine){
		"dies": (*Machine).DiesAtEachStart,
		"hangs": func(m *Machine) {
			s, err := m.Start()
			if err != nil {
				m.T.Fatal(err)
			}
			defer GuardOf(s).Trial.End()
			time.Sleep(31 * time.Minute)
			synctest.Wait()
		},
		"killed during the local rollback": func(m *Machine) {
			binary, err := ProgramAt(m.Path)
			if err != nil {
				m.T.Fatal(err)
			}
			j, err := journal.Load(Inner(binary))
			if err != nil {
				m.T.Fatal(err)
			}
			j.Phase, j.Why = journal.PhaseReturning, "had no licence"
			if err := j.Save(Inner(binary)); err != nil {
				m.T.Fatal(err)
			}
			s, err := j.Executable(Inner(binary)).Swap("restore")
			if err == nil {
				err = errors.Join(s.SetAside(m.T.Context()), s.RestoreAll(m.T.Context(), true))
			}
			if err != nil {
				m.T.Fatal(err)
			}
		},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := rollingBack(t)
			failTarget(m)
			if m.Installed() != "1.1.0" {
				t.Fatalf("installed %s", m.Installed())
			}
			p := m.Boot()
			if s := p.Guard; s.PutBackFrom != "1.0.0" {
				t.Errorf("put back from %q: %q", s.PutBackFrom, s.PutBackWhy)
			}
			wantTarget(t, m, p)
			if r := m.RunToEnd(); r.Status != tracking.Finished || m.Installed() != "1.0.0" {
				t.Errorf("installed %s: %s\n%s", m.Installed(), r.FinalState, m.Transcript())
			}
		})
	}
}

// wantTarget checks that the rollback has failed on p, and then starts it again.
func wantTarget(t *testing.T, m *Machine, p *Proc) {
	t.Helper()
	r, err := p.EndOfRun()
	if err != nil || r.Status != tracking.Failed || r.Reason != "PutBack" || r.Kind != tracking.KindRollback {
		t.Fatalf("%v: %s %s %s", err, r.Status, r.Reason, r.FinalState)
	}
	synctest.Wait()
	if left := m.Leftovers(); len(left) > 0 {
		t.Errorf("left beside the program: %v", left)
	}
	if s, err := p.Status(t.Context()); err != nil || s.Members[0].Previous == nil || *s.Members[0].Previous != "1.0.0" {
		t.Errorf("the status knows of no way back: %+v, %v", s.Members, err)
	}
	RefusedFor(t, p.Commit(t.Context(), api.CommitOptions{}), "NotFinished")
	for name, again := range map[string]func() (string, error){
		"rollback": func() (string, error) { return p.Rollback(t.Context(), api.RollbackOptions{}) },
		"retry":    func() (string, error) { return p.Retry(t.Context(), api.RetryOptions{}) },
	} {
		if _, err := again(); !strings.Contains(fmt.Sprint(err), "rolled back here before") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := p.Retry(t.Context(), api.RetryOptions{Skip: []string{"failed-before"}}); err != nil {
		t.Fatal(err)
	}
	<-p.Ended
	if m.Installed() != "1.0.0" {
		t.Errorf("installed %s", m.Installed())
	}
}

// The target may fail again. Once the run is removed, a commit deletes the target.
func TestCommitDeletesFailedRollbackTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rollingBack(t)
		m.DiesAtEachStart()
		wantTarget(t, m, m.Boot())
		m.DiesAtEachStart()
		p := m.Boot()
		defer p.Dies()
		if r, err := p.EndOfRun(); err != nil || r.Reason != "PutBack" {
			t.Fatalf("%v: %s", err, r.FinalState)
		}
		synctest.Wait()
		if err := p.Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := p.Commit(t.Context(), api.CommitOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		_, err := p.Rollback(t.Context(), api.RollbackOptions{Skip: []string{"failed-before"}})
		if no := new(Refusal); !errors.As(err, &no) || no.Reason != "Committed" && no.Reason != "NoPrevious" {
			t.Errorf("after the commit: %v", err)
		}
		if _, err := p.Binaries.PreviousDigest(t.Context()); err == nil || p.Binaries.PreviousVersion() != "" {
			t.Errorf("%q is kept after the commit: %v", p.Binaries.PreviousVersion(), err)
		}
	})
}

// If the target's file is lost, the journal no longer offers it.
func TestRollbackTargetLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rollingBack(t)
		m.DiesAtEachStart()
		m.ReplaceFile(".kvd.previous", "")
		for _, name := range m.ExtraFiles() {
			if strings.Contains(name, ".kept.") {
				m.ReplaceFile(name, "")
			}
		}
		p := m.Boot()
		defer p.Dies()
		if r, err := p.EndOfRun(); err != nil || r.Reason != "PutBack" {
			t.Fatalf("%v: %s", err, r.FinalState)
		}
		synctest.Wait()
		if _, err := p.Rollback(t.Context(), api.RollbackOptions{Skip: []string{"failed-before"}}); err == nil ||
			p.Binaries.PreviousVersion() != "" {
			t.Errorf("%q is said to be kept: %v", p.Binaries.PreviousVersion(), err)
		}
	})
}

// The target is also kept if the old process resumes serving.
func TestTakeBackKeepsTheTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		if r := m.RunToEnd(); r.Status != tracking.Finished {
			t.Fatal(r.FinalState)
		}
		bad := true
		m.Edit = func(c *Config) {
			c.Restart.Overlaps = bad
			if bad {
				c.Restart.Restart = func(context.Context, string) error { return errors.New("exit status 2") }
			}
		}
		p := m.Boot()
		defer p.End()
		if _, err := p.Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		r, err := p.EndOfRun()
		if err != nil || r.Reason != "PutBack" || m.Installed() != "1.1.0" {
			t.Fatalf("%v: %s, installed %s", err, r.FinalState, m.Installed())
		}
		p.Dies()
		bad = false
		wantTarget(t, m, m.Boot())
	})
}
