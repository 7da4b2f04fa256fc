package turn_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An unreadable journal blocks upgrades, but not the server. It is not overwritten, because its trust state would be
// lost silently.
func TestDamagedJournal(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"garbage":   func(path string) error { return os.WriteFile(path, []byte("{"), 0o600) },
		"empty":     func(path string) error { return os.WriteFile(path, nil, 0o600) },
		"directory": func(path string) error { return os.Mkdir(path, 0o700) },
		"link":      func(path string) error { return os.Symlink("/etc/hostname", path) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := NewMachine(t)
				here, err := ProgramAt(m.Path)
				if err != nil {
					t.Fatal(err)
				}
				if err := damage(binfile.JournalPath(Inner(here))); err != nil {
					t.Fatal(err)
				}
				before, _ := os.Lstat(binfile.JournalPath(Inner(here)))
				if _, err := BootAt(m.Path, Identity{Product: "kvd"}, Process{}); err == nil ||
					!strings.Contains(err.Error(), binfile.JournalPath(Inner(here))) {
					t.Errorf("error %v does not name the file", err)
				}
				m.Damaged = true
				p := m.Boot()
				defer p.End()
				_, err = p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))), StageOptions{Size: -1})
				no := WantRefusal(t, err, NotReady, "PrerequisiteFailed")
				if !strings.Contains(no.Message, "journal on m1") || !strings.Contains(no.Message, binfile.JournalPath(Inner(here))) {
					t.Errorf("the refusal does not name the journal: %s", no.Message)
				}
				if err := p.EditJournal(func(j *journal.Journal) { j.Floor = 1 }); err == nil {
					t.Error("it was written over")
				}
				if after, err := os.Lstat(binfile.JournalPath(Inner(here))); err != nil || !os.SameFile(before, after) {
					t.Errorf("it was replaced: %v, %v", after, err)
				}
			})
		})
	}
}

// A journal that becomes unreadable during a turn is not overwritten either. The run fails, and gives the reason.
func TestDamagedJournalInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		m.Leaving = func() { // as if a power cut had hit the file and the rename
			here, err := ProgramAt(m.Path)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(os.Rename(m.Path, here.NextPath()), os.Link(here.PreviousPath(), m.Path),
				os.WriteFile(binfile.JournalPath(Inner(here)), []byte("{"), 0o600)); err != nil {
				t.Fatal(err)
			}
			m.Damaged = true
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		r := m.RunToEnd()
		if r.Status != tracking.Failed || !strings.Contains(r.FinalState, "journal") || !strings.Contains(r.FinalState, "damaged") {
			t.Errorf("the run ends %s: %s", r.Status, r.FinalState)
		}
		if b, err := os.ReadFile(binfile.JournalPath(p.Guard.Program)); err != nil || string(b) != "{" {
			t.Errorf("the journal was written over: %q, %v", b, err)
		}
		if left := m.Leftovers(); m.Installed() != "1.0.0" || len(left) > 0 {
			t.Errorf("installed %s, beside it %v", m.Installed(), left)
		}
	})
}
