package upgrade_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// A helper is a custom Replacer that stands for a privileged helper process. It records its calls.
type helper struct {
	Executable
	mu    *sync.Mutex
	calls *[]string
}

func newHelper() func(Program) Replacer {
	h := helper{mu: &sync.Mutex{}, calls: &[]string{}}
	return func(p Program) Replacer {
		h := h
		h.Program = p
		return &h
	}
}

func (h *helper) asked(what string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	*h.calls = append(*h.calls, what)
}

func (h *helper) Prepare(ctx context.Context, v archive.Verified) (Prepared, error) {
	h.asked("prepare")
	return h.Executable.Prepare(ctx, v)
}

func (h *helper) Restore(ctx context.Context) error {
	h.asked("restore")
	return h.Executable.Restore(ctx)
}

// Automatic rollback uses a custom Replacer, both after too many failed starts and for a binary that stays unhealthy.
func TestCustomReplacerRollsBack(t *testing.T) {
	InBubble(t, "at a start", func(t *testing.T) {
		own := newHelper()
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.Replacer = own(c.Started.Program) }
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		for range 3 {
			s, err := m.Start()
			if err != nil {
				t.Fatal(err)
			}
			GuardOf(s).Trial.End() // simulates a crash
		}
		s := guard.NewStarted(guard.Identity{Product: "kvd", Version: "1.1.0"})
		s.Process.Start, s.Back = func(string) error { return ErrKilled }, BackBy(own)
		running, err := ProgramAt(m.Path)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.BootAs(Inner(running)); !errors.Is(err, ErrKilled) {
			t.Error(err)
		}
		wantCalls(t, m, own)
	})
	InBubble(t, "from within", func(t *testing.T) {
		own := newHelper()
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Replacer = own(c.Started.Program)
			UnreadyAs(c, "1.1.0", "no licence")
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		<-m.Boot().Ended
		wantCalls(t, m, own)
	})
}

func wantCalls(t *testing.T, m *Machine, own func(Program) Replacer) {
	t.Helper()
	if got := *own(Program{}).(*helper).calls; !slices.Equal(got, []string{"prepare", "restore"}) {
		t.Errorf("it was asked to %v", got)
	}
	if v := m.Installed(); v != "1.0.0" {
		t.Errorf("%s is installed", v)
	}
}

// If a helper installs the binaries, the server needs no write access next to its own. It keeps its journal in a
// dedicated directory.
func TestNotesDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := newHelper()
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.Replacer = own(c.Started.Program) }
		notes := binfile.StateDir(binfile.Program{Path: m.Path})
		if err := os.Mkdir(notes, 0o700); err != nil {
			t.Fatal(err)
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		if r := m.RunToEnd(); r.Status != tracking.Finished {
			t.Fatal(r.FinalState)
		}
		_, inside := os.Stat(notes + "/upgrade.json")
		_, beside := os.Stat(binfile.DefaultJournalPath(binfile.Program{Path: m.Path}))
		if inside != nil || !errors.Is(beside, os.ErrNotExist) {
			t.Errorf("the journal: %v; beside the program: %v", inside, beside)
		}
	})
}
