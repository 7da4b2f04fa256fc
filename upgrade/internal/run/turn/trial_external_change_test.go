package turn_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// externalChanges are changes to the files during a trial, after which the binary is not rolled back.
var externalChanges = []struct {
	name        string
	change      func(*testing.T, *Machine)
	wantState   string // why there is no rollback
	wantVersion string // the version that is installed in the end
}{
	{
		name:        "another binary is installed",
		change:      func(t *testing.T, m *Machine) { installExternally(t, m.Path, Script("1.2.0")) },
		wantState:   "was replaced externally, and is left in place",
		wantVersion: "1.2.0",
	},
	{
		name:        "the previous binary is truncated",
		change:      func(t *testing.T, m *Machine) { installExternally(t, previousOf(m), Script("1.0.0")[:5]) },
		wantState:   "is not the previous binary",
		wantVersion: "1.1.0",
	},
	{
		name:        "the previous binary was replaced",
		change:      func(t *testing.T, m *Machine) { installExternally(t, previousOf(m), Script("1.2.0")) },
		wantState:   "is not the previous binary",
		wantVersion: "1.1.0",
	},
	{
		name:        "the previous binary is gone",
		change:      func(t *testing.T, m *Machine) { must(t, os.Remove(previousOf(m))) },
		wantState:   "no previous binary is kept to roll back to",
		wantVersion: "1.1.0",
	},
}

// installExternally puts a binary at path, as a package manager does.
func installExternally(t *testing.T, path, text string) {
	t.Helper()
	next := filepath.Join(hosttest.FastDir(t), "next")
	must(t, os.WriteFile(next, []byte(text), 0o755))
	must(t, os.Rename(next, path))
}

// A rollback neither replaces a manually installed binary nor restores a damaged one. The failing binary is then left
// in place, and its member's turn fails.
func TestLocalRollbackRechecksFiles(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, tt := range externalChanges {
		InBubble(t, tt.name, func(t *testing.T) {
			machine := Swapped(t)
			machine.Edit = neverReady
			proc := machine.Boot()
			defer proc.End()
			time.Sleep(time.Minute)

			tt.change(t, machine)
			run, err := proc.EndOfRun()
			must(t, err)

			wantFailed(t, run, "NoWayBack")
			wantContains(t, "final state", run.FinalState, "no licence, 30m0s after its start, and is left in place")
			wantContains(t, "final state", run.FinalState, tt.wantState)
			wantInstalled(t, machine, tt.wantVersion)
		})
	}
}

// A binary that is still unhealthy is rolled back as soon as that becomes possible.
func TestLocalRollbackIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := Swapped(t)
		started, err := machine.Start()
		must(t, err)
		defer GuardOf(started).Trial.End()

		// At the deadline, the previous binary is damaged.
		installExternally(t, previousOf(machine), "oops")
		elapse(40 * time.Minute)
		wantInstalled(t, machine, "1.1.0")

		// An operator repairs it.
		installExternally(t, previousOf(machine), Script("1.0.0"))
		elapse(5 * time.Minute)
		WantRolledBack(t, machine, "did not become ready within 30m0s")
	})
}

// The old process of a hand-over makes the same checks before it restores its binary.
func TestFailedHandOverRechecksFiles(t *testing.T) {
	for _, tt := range externalChanges {
		InBubble(t, tt.name, func(t *testing.T) {
			var scenario HandOverScenario
			scenario.After = func(*Proc) { tt.change(t, scenario.Machine) }

			old := startHandOver(t, &scenario)
			defer old.End()
			run, err := old.EndOfRun()
			must(t, err)

			wantFailed(t, run, "RestartFailed")
			wantContains(t, "final state", run.FinalState, tt.wantState)
			wantInstalled(t, scenario.Machine, tt.wantVersion)
			wantEqual(t, "path of an exec", scenario.Over, "")
		})
	}
}
