package journal

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/crashtest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// A start counted in advance is as safe as any other. After any power failure the journal is intact and includes every
// start for which Count has returned, and a sweep removes all temporary files.
func TestPrecountedStart(t *testing.T) {
	at := func(dir string) binfile.Program { return binfile.Program{Path: filepath.Join(dir, "server")} }
	log := crashtest.Trace(t, func(dir string) error {
		old := NewStore(at(dir))
		if err := old.Edit(func(j *Journal) { j.Phase, j.New, j.Trouble = PhaseReplacing, "sha256:new", ManualInstall }); err != nil {
			return err
		}
		old.Precount()
		for n := range 2 {
			next := &Store{} // as in another process
			if _, err := next.Open(at(dir)); err != nil {
				return err
			}
			if isPrecounted(at(dir), next.Now().counted()) != (n == 0) {
				t.Errorf("start %d: what was foreseen is not what is counted", n+1)
			}
			if err := next.Count(); err != nil {
				return err
			}
		}
		return nil
	})
	states := 0
	last := 0
	for state := range log.Crashes() {
		states++
		dir := t.TempDir()
		if _, err := state.Mount(dir); err != nil {
			t.Fatal(err)
		}
		if data, err := os.ReadFile(precountedPath(at(dir))); err == nil && !json.Valid(data) {
			t.Fatalf("the next start may take this for the journal: %q\n%s", data, state)
		}
		s := &Store{}
		j, err := s.Open(at(dir))
		if err != nil {
			t.Fatalf("%v\n%s", err, state)
		}
		if j.Starts+1 < last || j.Starts > 0 && j.Phase != PhaseRunning || state.Final && j.Starts != 2 {
			t.Fatalf("after %d starts the journal counts %d, at %q\n%s", last, j.Starts, j.Phase, state)
		}
		last = max(last, j.Starts)
		if err := s.Sweep(); err != nil {
			t.Fatal(err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 2 {
			t.Errorf("left after a sweep: %v, %v\n%s", left, err, state)
		}
		os.RemoveAll(dir)
	}
	t.Log(states, "states")
}
