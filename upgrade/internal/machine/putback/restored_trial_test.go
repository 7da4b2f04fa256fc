package putback

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// The newer binary must not return to data that an operator has replaced with a copy.
func TestRestoringDataEndsTheTrialOfARestoredBinary(t *testing.T) {
	content := []byte("the restored binary")
	program := binfile.Program{Path: filepath.Join(t.TempDir(), "app")}
	if err := os.WriteFile(program.Path, content, 0o755); err != nil {
		t.Fatal(err)
	}

	var state journal.Journal
	state.Bake.Return = journal.Return{Version: "1.0.0", Program: archive.DigestOf(content)}
	if err := state.Save(program); err != nil {
		t.Fatal(err)
	}

	plan := &Plan{Program: program.Path, DataOnly: true}
	if _, err := plan.changeFiles(t.Context(), "jane"); err != nil {
		t.Fatal(err)
	}

	state, err := journal.Load(program)
	if err != nil {
		t.Fatal(err)
	}
	if state.Bake.Return.OnTrial() {
		t.Error("the restored binary is still on trial")
	}
}
