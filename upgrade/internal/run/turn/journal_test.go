package turn_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An unreadable journal blocks upgrades, but not the server. It is not overwritten, because its trust state would be
// lost silently.
func TestDamagedJournal(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"garbage":   func(path string) error { return os.WriteFile(path, []byte("{"), 0o600) },
		"empty":     func(path string) error { return os.WriteFile(path, nil, 0o600) },
		"directory": func(path string) error { return os.Mkdir(path, 0o700) },
		"link":      func(path string) error { return os.Symlink("/etc/hostname", path) },
	} {
		InBubble(t, name, func(t *testing.T) {
			machine := NewMachine(t)
			program, err := ProgramAt(machine.Path)
			must(t, err)
			path := binfile.JournalPath(Inner(program))
			must(t, damage(path))
			before, _ := os.Lstat(path)

			// Boot reports the damage.
			_, err = BootAt(machine.Path, Identity{Product: "kvd"}, guard.Process{})
			if err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("Boot: got %v, want an error that names %s", err, path)
			}

			// The server runs nevertheless, and refuses an upload.
			machine.Damaged = true
			proc := machine.Boot()
			defer proc.End()
			_, err = proc.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))), api.StageOptions{Size: -1})
			refusal := WantRefusal(t, err, NotReady, "PrerequisiteFailed")
			wantContains(t, "refusal", refusal.Message, "journal on m1")
			wantContains(t, "refusal", refusal.Message, path)

			// The file stays as it is.
			if err := proc.EditJournal(func(j *journal.Journal) { j.Floor = 1 }); err == nil {
				t.Error("an edit of the damaged journal succeeded, want an error")
			}
			after, err := os.Lstat(path)
			if err != nil || !os.SameFile(before, after) {
				t.Errorf("the journal is now %v (%v), want the same file as before", after, err)
			}
		})
	}
}

// A journal that becomes unreadable during a turn is not overwritten either. The run fails, and gives the reason.
func TestDamagedJournalInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := NewMachine(t)
		machine.Leaving = func() { // as if a power failure had undone the rename, and damaged the journal
			program, err := ProgramAt(machine.Path)
			must(t, err)
			must(t, os.Rename(machine.Path, program.NextPath()))
			must(t, os.Link(program.PreviousPath(), machine.Path))
			must(t, os.WriteFile(binfile.JournalPath(Inner(program)), []byte("{"), 0o600))
			machine.Damaged = true
		}
		proc := machine.Boot()

		startUpgrade(t, proc, "1.1.0")
		<-proc.Ended
		run := machine.RunToEnd()

		wantEqual(t, "status of the run", run.Status, tracking.Failed)
		wantContains(t, "final state", run.FinalState, "journal")
		wantContains(t, "final state", run.FinalState, "damaged")

		contents, err := os.ReadFile(binfile.JournalPath(proc.Guard.Program))
		must(t, err)
		wantEqual(t, "contents of the journal", string(contents), "{")
		wantInstalled(t, machine, "1.0.0")
		wantNoLeftovers(t, machine)
	})
}
