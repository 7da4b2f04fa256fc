package guard

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/crashtest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
)

// After any power failure, a binary that has opened the data is still installed, since the old one may be unable to
// read it. If it is on trial, its start is counted.
func TestInPlaceBeforeBootReturns(t *testing.T) {
	for name, c := range map[string]struct {
		version string // reported by the new binary
		lost    bool   // the previous binary is missing
		starts  int
	}{
		"on trial": {"2", false, 1},
		"stuck":    {"3", true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			log := crashtest.Trace(t, func(dir string) error {
				return replaceIn(t, dir, c.version, c.lost)
			})
			states := 0
			for state := range log.Crashes() {
				states++
				dir := t.TempDir()
				if _, err := state.Mount(dir); err != nil {
					t.Fatal(err)
				}
				if _, err := os.Lstat(filepath.Join(dir, "data")); err != nil {
					continue // nothing was opened
				}
				p := binfile.Program{Path: filepath.Join(dir, "kvd")}
				is, err := os.ReadFile(p.Path)
				j, jerr := journal.Load(p)
				if err != nil || jerr != nil || string(is) != "new" || j.Starts != c.starts {
					t.Fatalf("the data are open, in place is %q, %v, after %d starts, %v\n%s", is, err, j.Starts, jerr, state)
				}
			}
			t.Log(states, "states")
		})
	}
}

// replaceIn performs an upgrade in dir, up to the first start of the new binary.
func replaceIn(t *testing.T, dir, version string, lost bool) error {
	path := filepath.Join(dir, "kvd")
	if err := durable.WriteFile(path, []byte("old"), 0o755); err != nil {
		return err
	}
	boot := func(version string) (*Started, error) {
		p, err := binfile.At(path)
		if err != nil {
			return nil, err
		}
		s := NewStarted(Identity{Product: "kvd", Version: version})
		return s, s.BootAs(p)
	}
	old, err := boot("1")
	if err != nil {
		return err
	}
	e := &swap.Executable{Program: old.Program}
	r := swaptest.Release{"kvd": "new"}
	if _, err := e.PrepareFiles(t.Context(), r.Files(), r.Open); err != nil {
		return err
	}
	if err := old.Journal.Edit(func(j *journal.Journal) {
		j.Phase = journal.PhaseReplacing
		j.Run = "R"
		j.OldVersion = "1"
		j.NewVersion = "2"
		j.Old, j.New = archive.DigestOf([]byte("old")), archive.DigestOf([]byte("new"))
		j.Guard = &journal.Guard{Limit: 3, Lasts: time.Minute, Confirm: time.Hour}
	}); err != nil {
		return err
	}
	half, err := swap.Advance(e, t.Context())
	if err != nil {
		return err
	}
	old.Journal.Precount()
	if err := half.Replace(t.Context()); err != nil {
		return err
	}
	if lost {
		if err := os.Remove(old.Program.PreviousPath()); err != nil {
			return err
		}
	}
	if s, err := boot(version); err != nil || (s.Stuck != "") != lost {
		return errors.Join(err, errors.New("stuck: "+s.Stuck))
	}
	return os.WriteFile(filepath.Join(dir, "data"), []byte("of the new program"), 0o600)
}
