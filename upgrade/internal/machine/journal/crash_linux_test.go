package journal

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/crashtest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// After any power failure, the journal holds either the last completed write or the one in progress. The next start
// removes temporary files.
func TestJournalCrashes(t *testing.T) {
	at := func(dir string) binfile.Program { return binfile.Program{Path: filepath.Join(dir, "server")} }
	phases := []phase{PhaseNone, PhaseClaimed, PhaseReplacing, PhaseRunning, PhaseReturning, PhaseNone}
	log := crashtest.Trace(t, func(dir string) error {
		s := NewStore(at(dir))
		for i, p := range phases {
			if err := s.Edit(func(j *Journal) { j.Phase, j.Floor = p, uint64(i+1) }); err != nil {
				return err
			}
		}
		return nil
	})
	states := 0
	last := uint64(0)
	for state := range log.Crashes() {
		states++
		dir := t.TempDir()
		if _, err := state.Mount(dir); err != nil {
			t.Fatal(err)
		}
		s := &Store{}
		j, err := s.Open(at(dir))
		if err != nil {
			t.Fatalf("%v\n%s", err, state)
		}
		known := j.Floor == 0 || int(j.Floor) <= len(phases) && j.Phase == phases[j.Floor-1]
		if !known || j.Floor+1 < last || state.Final && int(j.Floor) != len(phases) {
			text, _ := json.Marshal(j)
			t.Fatalf("after %d: %s\n%s", last, text, state)
		}
		last = max(last, j.Floor)
		if err := s.Sweep(); err != nil {
			t.Fatal(err)
		}
		left, err := os.ReadDir(dir)
		if err != nil || len(left) > 2 || len(left) == 2 && !j.InFlight() {
			t.Errorf("left after a sweep: %v, %v", left, err)
		}
		os.RemoveAll(dir)
	}
	t.Log(states, "states")
}
