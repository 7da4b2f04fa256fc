package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// The rollback target survives an aborted turn, and lasts until another target replaces it.
func TestJournalKeepsRollbackTarget(t *testing.T) {
	j := journal.Journal{Phase: journal.PhaseRunning, Run: "R2", Origin: "R1", Old: "a", New: "b", OldVersion: "1", NewVersion: "2", Confirmed: true}
	want := journal.RollbackTarget{Run: "R1", Old: "a", New: "b", OldVersion: "1", NewVersion: "2"}
	if w := j.Target(); w == nil || *w != want {
		t.Fatalf("%+v", w)
	}
	next := j.Closed()
	next.Phase, next.Run, next.Old, next.New = journal.PhaseClaimed, "R3", "b", "c"
	if w := next.Target(); w == nil || *w != want {
		t.Errorf("in the next turn: %+v", w)
	}
	if w := next.Closed().Target(); w == nil || *w != want {
		t.Errorf("after it was cancelled: %+v", w)
	}
	running := next
	running.Phase, running.NoWayBack = journal.PhaseRunning, true
	if w := running.Target(); w == nil || w.Old != "b" || !w.Shut {
		t.Errorf("once the next program runs: %+v", w)
	}
	if w := next.RolledBack(true).Target(); w != nil {
		t.Errorf("once it was put back: %+v", w)
	}
	if w := j.WithoutTarget().Target(); w != nil {
		t.Errorf("once it was forgotten: %+v", w)
	}
}

// A rollback refuses a binary that no longer starts, or that has failed here before.
func TestRollbackChecksTheBinary(t *testing.T) {
	f := func(t *testing.T, spoil func(p *Proc, m *Machine)) error {
		m := Swapped(t)
		p := m.Boot()
		if r, err := p.EndOfRun(); err != nil || r.Status != tracking.Finished {
			t.Fatalf("%v: %s", err, r.FinalState)
		}
		defer p.Dies()
		synctest.Wait() // wait until it is idle before damaging its files
		spoil(p, m)
		_, err := p.Rollback(t.Context(), api.RollbackOptions{})
		return err
	}
	InBubble(t, "does not start", func(t *testing.T) {
		err := f(t, func(p *Proc, m *Machine) {
			broken := "#!/bin/sh\nexit 3\n"
			m.ReplaceFile(".kvd.previous", broken)
			if err := p.EditJournal(func(j *journal.Journal) { j.Old = archive.DigestOf([]byte(broken)) }); err != nil {
				t.Fatal(err)
			}
		})
		if no := RefusedFor(t, err, "PrerequisiteFailed"); !strings.Contains(no.Message, "The previous binary does not start") {
			t.Error(no)
		}
	})
	InBubble(t, "failed before", func(t *testing.T) {
		err := f(t, func(p *Proc, m *Machine) {
			if err := p.EditJournal(func(j *journal.Journal) {
				j.Failed = append(j.Failed, journal.FailedBinary{Program: j.Old, Version: j.OldVersion, Why: "hung"})
			}); err != nil {
				t.Fatal(err)
			}
		})
		if no := RefusedFor(t, err, "PrerequisiteFailed"); no.Checks[0].ID != "failed-before" {
			t.Error(no)
		}
	})
	InBubble(t, "cannot read the data", func(t *testing.T) {
		broken := errors.New("table users has no column name")
		m := Swapped(t)
		m.Edit = func(c *Config) {
			c.Readable = func(_ context.Context, version string) error { return fmt.Errorf("for %s: %w", version, broken) }
		}
		p := m.Boot()
		defer p.Dies()
		if _, err := p.EndOfRun(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		_, err := p.Rollback(t.Context(), api.RollbackOptions{})
		if RefusedFor(t, err, "DataNotReadable"); !errors.Is(err, broken) || !strings.Contains(err.Error(), "for 1.0.0") {
			t.Error(err)
		}
		if strings.Count(err.Error(), broken.Error()) != 1 {
			t.Errorf("the reason is not said once: %v", err)
		}
	})
}
