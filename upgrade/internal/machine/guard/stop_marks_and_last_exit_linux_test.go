package guard

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An exit that has left no trace is clean if the machine has rebooted since. The boot ID shows that, or, where it is
// hidden, a journal that is older than the current boot.
func TestLastExitAfterAReboot(t *testing.T) {
	const tenYears = 10 * 365 * 24 * time.Hour
	tests := map[string]struct {
		lastProcess, thisProcess string // as from processID: PID, start time and boot ID
		journalAge               time.Duration
		want                     crashlog.Exit
	}{
		"same boot": {
			lastProcess: "1 2 a",
			thisProcess: "3 4 a",
			journalAge:  tenYears,
			want:        crashlog.ExitUnknown,
		},
		"another boot": {
			lastProcess: "1 2 a",
			thisProcess: "3 4 b",
			want:        crashlog.ExitClean,
		},
		"hidden ID, same boot": {
			lastProcess: "1 2 ",
			thisProcess: "3 4 ",
			want:        crashlog.ExitUnknown,
		},
		"hidden ID, another boot": {
			lastProcess: "1 2 ",
			thisProcess: "3 4 ",
			journalAge:  tenYears,
			want:        crashlog.ExitClean,
		},
		"hidden since the restart": {
			lastProcess: "1 2 a",
			thisProcess: "3 4 ",
			want:        crashlog.ExitUnknown,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			program := binfile.Program{Path: filepath.Join(t.TempDir(), "server")}
			if err := (journal.Journal{}).Save(program); err != nil {
				t.Fatal(err)
			}
			written := time.Now().Add(-tt.journalAge)
			if err := os.Chtimes(binfile.JournalPath(program), written, written); err != nil {
				t.Fatal(err)
			}
			started := &Started{Program: program, ProcessID: tt.thisProcess, At: time.Now()}

			got := started.lastExit(journal.Bake{Process: tt.lastProcess})

			if got != tt.want {
				t.Errorf("lastExit = %d, want %d", got, tt.want)
			}
		})
	}
}
