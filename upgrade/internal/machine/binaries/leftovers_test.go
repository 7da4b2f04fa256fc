package binaries_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The next start removes files left by crashed processes. Similarly named files and non-regular files stay, even
// through an upgrade.
func TestSweepLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		ours := []string{
			".kvd.probe", ".kvd.upgrade", ".kvd.upgrade.list.new", ".kvd.previous.next",
			"..kvd.upgrade.json.tmp-17", "..kvd.upgrade.json.spare.tmp-17", ".kvd.upgrade.json.spare",
		}
		foreign := []string{
			".kvd.upgrade.bak", ".kvd.upgrade~", "kvd.upgrade", "kvd.previous", ".kvd2.upgrade", ".kvd2.probe", ".kvd.probe.sh",
			"..kvd.upgrade.json.tmp-17x", ".kvd.upgrade.json.tmp-17", ".kvd.upgrade.json.spare.tmp-17", ".kvd.upgrade.json.old", ".kvd.upgrade.list.old",
			"..kvd2.upgrade.json.tmp-17",
		}
		at := func(name string) string { return filepath.Join(filepath.Dir(m.Path), name) }
		for _, name := range append(ours, foreign...) {
			if err := os.WriteFile(at(name), []byte(name), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		for _, name := range ours {
			if _, err := os.Lstat(at(name)); err == nil {
				t.Errorf("%s is left", name)
			}
		}
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		if r := m.RunToEnd(); r.Status != tracking.Finished {
			t.Fatal(r.FinalState)
		}
		for _, name := range foreign {
			if b, err := os.ReadFile(at(name)); err != nil || string(b) != name {
				t.Errorf("%s holds %q now, %v", name, b, err)
			}
		}
		if left := m.Leftovers(); len(left) != len(foreign) {
			t.Errorf("left over: %v", left)
		}
	})
}

// A non-regular file at one of the library's paths causes a refusal that names it, and is never removed.
func TestNonRegularFileAtReservedPath(t *testing.T) {
	for _, name := range []string{".kvd.probe", ".kvd.upgrade", ".kvd.upgrade.list", ".kvd.previous.next", ".kvd.upgrade.json.spare"} {
		for kind, make := range map[string]func(path string) error{
			"directory": func(path string) error { return os.Mkdir(path, 0o700) },
			"link":      func(path string) error { return os.Symlink("/etc/hostname", path) },
		} {
			InBubble(t, fmt.Sprint(kind, " ", name), func(t *testing.T) {
				m := NewMachine(t)
				path := filepath.Join(filepath.Dir(m.Path), name)
				if err := make(path); err != nil {
					t.Fatal(err)
				}
				before, _ := os.Lstat(path)
				p := m.Boot()
				defer p.End()
				synctest.Wait() // it has swept
				_, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))), api.StageOptions{Size: -1})
				if no := WantRefusal(t, err, NotReady, "PrerequisiteFailed"); !strings.Contains(no.Message, path) {
					t.Error(no.Message)
				}
				if after, err := os.Lstat(path); err != nil || !os.SameFile(before, after) {
					t.Errorf("it was touched: %v", err)
				}
			})
		}
	}
}

// The capability check uses the path of the prepared binary, so Discard waits for that check.
func TestDiscardWaitsForChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewMachine(t).Boot()
		defer p.Dies()
		synctest.Wait()
		release := p.Binaries.Reserve() // as a check does
		swept := make(chan error, 1)
		go func() { swept <- p.Binaries.Discard(t.Context()) }()
		synctest.Wait()
		select {
		case err := <-swept:
			t.Errorf("it was swept under a check: %v", err)
		default:
		}
		release()
		if err := <-swept; err != nil {
			t.Error(err)
		}
	})
}

// A request can remove a failed run, and sweep, before the loop has closed the turn in the journal. Nothing can be
// pruned then, so the loop does it afterwards.
func TestRemovedBeforeTheTurnIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Restart.Restart = func(context.Context, string) error { return errors.New("it cannot be started") }
		}
		var p *Proc
		var early []string
		m.Seen = func(r runstate.Run) { // the loop waits for this
			if r.Status == tracking.Failed && !p.Journal().Idle() {
				if err := p.Unstage(t.Context(), api.UnstageOptions{}); err != nil {
					t.Error(err)
				}
				early = m.ExtraFiles()
			}
		}
		p = m.Boot()
		defer p.Dies()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if synctest.Wait(); len(early) == 0 || len(m.ExtraFiles()) > 0 {
			t.Errorf("the request has left %q, and the loop %q\n%s", early, m.ExtraFiles(), m.Transcript())
		}
	})
}
