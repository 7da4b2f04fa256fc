//go:build linux

package notes

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// journal returns the fields of the server's journal, by name.
func (s *operator) journal() map[string]json.RawMessage {
	s.Helper()
	text, err := os.ReadFile(s.Path(".app.upgrade.json"))
	s.Must(err)

	var fields map[string]json.RawMessage
	s.Must(json.Unmarshal(text, &fields))
	return fields
}

// lastingState returns the run, the history, the journal, the previous binary and the copies of the data.
func (s *operator) lastingState() string {
	s.Helper()
	read := func(name string) []byte {
		text, err := os.ReadFile(s.Path(name))
		s.Must(err)
		return text
	}
	record := filepath.Join(s.TempDir(), "record.json") // the server has locked the original
	s.WriteFile(record, read("app-upgrades/record.json"), 0o600)
	store, err := tracking.NewFile(record)
	s.Must(err)
	defer store.Close()
	text, _, err := store.Load(s.Context(), runstate.KeyRun)
	s.Must(err)
	run, err := runstate.DecodeRun(text)
	s.Must(err)
	run.Restart, run.Rev, run.Takeover, run.Boot = nil, 0, 0, ""
	text, err = json.Marshal(run)
	s.Must(err)
	journal := s.journal()
	delete(journal, "bake") // the observation names the current process
	state := fmt.Sprintf("%s\n%s%s", text, s.ok("history", "-o", "json"), journal)
	copies, _ := filepath.Glob(s.Path("notes.db.*"))
	for _, name := range append(copies, ".app.previous") {
		state += fmt.Sprintln(name, archive.DigestOf(read(name)))
	}
	return state
}

func TestRestartKeepsTheRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := newOperator(t, "notes.db", "check format")
	s.install(s.current("1.0.0"))
	s.add()
	s.describe("1.1.0", 2, "")
	s.ok("--yes", s.archive(1))
	s.add()
	s.Await("the journal has the end of the run", func() bool { return s.journal()["ended"] != nil })
	before := s.lastingState()

	s.ok("restart", "--yes", "--watch")
	if starts := strings.Count(s.ServerLog(), "opened by 1.1.0"); starts != 2 {
		t.Errorf("1.1.0 has started %d times", starts)
	}
	if after := s.lastingState(); after != before {
		t.Errorf("the restart has changed\n%s\nto\n%s", before, after)
	}
	s.serves("1.1.0 1 2")
	s.ok("rollback", "--restore-data", "--yes", "--watch")
	s.serves("1.0.0 1")
}
