package guard

import (
	"fmt"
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
	tests := map[string]struct {
		upgrade    upgradeSetup
		wantStuck  bool
		wantStarts int
	}{
		"on trial": {
			upgrade:    upgradeSetup{reportedVersion: "2"},
			wantStarts: 1,
		},
		"stuck": { // it reports the wrong version, and cannot be rolled back
			upgrade:    upgradeSetup{reportedVersion: "3", losesPrevious: true},
			wantStuck:  true,
			wantStarts: 0,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			// Record an upgrade, up to the new binary's first write of its data.
			log := crashtest.Trace(t, func(dir string) error {
				started, err := tt.upgrade.run(t, dir)
				if err != nil {
					return err
				}
				if stuck := started.Stuck != ""; stuck != tt.wantStuck {
					return fmt.Errorf("stuck = %v (%q), want %v", stuck, started.Stuck, tt.wantStuck)
				}
				return os.WriteFile(filepath.Join(dir, "data"), []byte("of the new program"), 0o600)
			})

			// Check every state in which a power failure could leave the disk.
			states := 0
			for state := range log.Crashes() {
				states++
				dir := t.TempDir()
				if _, err := state.Mount(dir); err != nil {
					t.Fatal(err)
				}
				if _, err := os.Lstat(filepath.Join(dir, "data")); err != nil {
					continue // the data have not been opened
				}

				program := binfile.Program{Path: filepath.Join(dir, "kvd")}
				installed, err := os.ReadFile(program.Path)
				if err != nil || string(installed) != "new" {
					t.Fatalf("installed binary = %q, %v; want the new one\n%s", installed, err, state)
				}
				stored, err := journal.Load(program)
				if err != nil || stored.Starts != tt.wantStarts {
					t.Fatalf("counted starts = %d, %v; want %d\n%s", stored.Starts, err, tt.wantStarts, state)
				}
			}
			t.Log(states, "states")
		})
	}
}

// An upgradeSetup describes an upgrade of the server kvd from version 1 to version 2.
type upgradeSetup struct {
	reportedVersion string // the version that the new binary reports at Boot
	losesPrevious   bool   // the previous binary is deleted before the new one starts
}

// run performs the upgrade in dir, and returns the result of the new binary's first Boot.
func (u upgradeSetup) run(t *testing.T, dir string) (*Started, error) {
	path := filepath.Join(dir, "kvd")
	if err := durable.WriteFile(path, []byte("old"), 0o755); err != nil {
		return nil, err
	}
	old, err := bootVersion(path, "1")
	if err != nil {
		return nil, err
	}

	if err := installVersion2(t, old); err != nil {
		return nil, err
	}
	if u.losesPrevious {
		if err := os.Remove(old.Program.PreviousPath()); err != nil {
			return nil, err
		}
	}
	return bootVersion(path, u.reportedVersion)
}

// bootVersion simulates a start of the binary at path, which reports version.
func bootVersion(path, version string) (*Started, error) {
	program, err := binfile.At(path)
	if err != nil {
		return nil, err
	}
	started := NewStarted(Identity{Product: "kvd", Version: version})
	return started, started.BootAs(program)
}

// installVersion2 replaces the binary of the process old, with the same steps as a turn.
func installVersion2(t *testing.T, old *Started) error {
	executable := &swap.Executable{Program: old.Program}
	release := swaptest.Release{"kvd": "new"}
	if _, err := executable.PrepareFiles(t.Context(), release.Files(), release.Open); err != nil {
		return err
	}

	err := old.Journal.Edit(func(j *journal.Journal) {
		j.Phase = journal.PhaseReplacing
		j.Run = "R"
		j.Old = archive.DigestOf([]byte("old"))
		j.OldVersion = "1"
		j.NoteObserver("1", nil)
		j.New = archive.DigestOf([]byte("new"))
		j.NewVersion = "2"
		j.Guard = &journal.Guard{Limit: 3, Lasts: time.Minute, Confirm: time.Hour}
	})
	if err != nil {
		return err
	}

	pending, err := swap.Advance(executable, t.Context())
	if err != nil {
		return err
	}
	old.Journal.Precount()
	return pending.Replace(t.Context())
}
