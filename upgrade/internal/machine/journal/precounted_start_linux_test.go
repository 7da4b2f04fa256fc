package journal

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/crashtest"
)

// A start counted in advance is as safe as any other. After any power failure the journal is intact and includes every
// start for which Count has returned, and a sweep removes all temporary files.
func TestPrecountedStart(t *testing.T) {
	// Record two starts of the new binary, of which the old one has prepared only the first.
	log := crashtest.Trace(t, func(dir string) error {
		program := serverIn(dir)
		old := NewStore(program)
		err := old.Edit(func(j *Journal) {
			j.Phase = PhaseReplacing
			j.New = "sha256:new"
			j.Trouble = ManualInstall
		})
		if err != nil {
			return err
		}
		old.Precount()

		for i, wantPrecounted := range []bool{true, false} {
			next := &Store{} // as in another process
			if _, err := next.Open(program); err != nil {
				return err
			}
			if got := isPrecounted(program, next.Now().counted()); got != wantPrecounted {
				t.Errorf("start %d: precounted = %v, want %v", i+1, got, wantPrecounted)
			}
			if err := next.Count(); err != nil {
				return err
			}
		}
		return nil
	})

	// Check every state in which a power failure could leave the disk.
	states := 0
	mostStarts := 0 // in any earlier state
	for state := range log.Crashes() {
		states++
		dir := t.TempDir()
		if _, err := state.Mount(dir); err != nil {
			t.Fatal(err)
		}
		program := serverIn(dir)

		// The precounted journal is complete or absent, since the next start may rename it into place.
		precounted, err := os.ReadFile(precountedPath(program))
		if err == nil && !json.Valid(precounted) {
			t.Fatalf("precounted journal = %q, want valid JSON\n%s", precounted, state)
		}

		// At most the count in progress is lost.
		store := &Store{}
		journal, err := store.Open(program)
		if err != nil {
			t.Fatalf("%v\n%s", err, state)
		}
		if journal.Starts < mostStarts-1 {
			t.Fatalf("Starts = %d, want at least %d\n%s", journal.Starts, mostStarts-1, state)
		}
		if journal.Starts > 0 && journal.Phase != PhaseRunning {
			t.Fatalf("Phase = %q after a counted start, want %q\n%s", journal.Phase, PhaseRunning, state)
		}
		if state.Final && journal.Starts != 2 {
			t.Fatalf("Starts = %d in the end, want 2\n%s", journal.Starts, state)
		}
		mostStarts = max(mostStarts, journal.Starts)

		if err := store.Sweep(); err != nil {
			t.Fatal(err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 2 {
			t.Errorf("files after a sweep = %v, %v; want at most the journal and its spare\n%s", left, err, state)
		}
		os.RemoveAll(dir)
	}
	t.Log(states, "states")
}
