package journal

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/crashtest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// serverIn returns a binary in dir, next to which the journal is stored.
func serverIn(dir string) binfile.Program {
	return binfile.Program{Path: filepath.Join(dir, "server")}
}

// After any power failure, the journal holds either the last completed write or the one in progress. The next start
// removes temporary files.
func TestJournalCrashes(t *testing.T) {
	// Record one write for each phase. Floor numbers the writes, from 1.
	phases := []phase{PhaseNone, PhaseClaimed, PhaseReplacing, PhaseRunning, PhaseReturning, PhaseNone}
	log := crashtest.Trace(t, func(dir string) error {
		store := NewStore(serverIn(dir))
		for i, next := range phases {
			err := store.Edit(func(j *Journal) {
				j.Phase = next
				j.Floor = uint64(i + 1)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})

	// Check every state in which a power failure could leave the disk.
	states := 0
	latestWrite := 0 // in any earlier state
	for state := range log.Crashes() {
		states++
		dir := t.TempDir()
		if _, err := state.Mount(dir); err != nil {
			t.Fatal(err)
		}
		store := &Store{}
		journal, err := store.Open(serverIn(dir))
		if err != nil {
			t.Fatalf("%v\n%s", err, state)
		}

		// The journal is the result of one whole write, or of none.
		write := int(journal.Floor)
		if write > len(phases) {
			t.Fatalf("found write %d, want at most %d\n%s", write, len(phases), state)
		}
		if write > 0 && journal.Phase != phases[write-1] {
			t.Fatalf("Phase = %q after write %d, want %q\n%s", journal.Phase, write, phases[write-1], state)
		}

		// At most the write in progress is lost.
		if write < latestWrite-1 {
			t.Fatalf("found write %d, want at least %d\n%s", write, latestWrite-1, state)
		}
		if state.Final && write != len(phases) {
			t.Fatalf("found write %d in the end, want %d\n%s", write, len(phases), state)
		}
		latestWrite = max(latestWrite, write)

		// A sweep leaves only the journal, and its spare while a rollback may become necessary.
		if err := store.Sweep(); err != nil {
			t.Fatal(err)
		}
		maxFiles := 1
		if journal.InFlight() {
			maxFiles = 2
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > maxFiles {
			t.Errorf("files after a sweep = %v, %v; want at most %d", left, err, maxFiles)
		}
		os.RemoveAll(dir)
	}
	t.Log(states, "states")
}
