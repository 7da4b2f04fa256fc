package turn_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// startHandOver starts the upgrade of scenario to 1.1.0 by hand-over, and returns its old process.
func startHandOver(t *testing.T, scenario *HandOverScenario) *Proc {
	t.Helper()
	scenario.Machine = NewMachine(t)
	scenario.Edit = func(c *Config) {
		c.Restart.Overlaps = true
		if c.Started.Identity.Version == "1.1.0" {
			configureNewProcess(c, scenario)
		} else {
			configureOldProcess(c, scenario)
		}
	}

	old := scenario.Boot()
	startUpgrade(t, old, "1.1.0")
	return old
}

// configureNewProcess makes the new process of a hand-over record in scenario what it does.
func configureNewProcess(c *Config, scenario *HandOverScenario) {
	c.Restart.Confirm = func() { scenario.Confirms++ }

	process := &GuardOf(c.Started).Process
	start := process.Start
	process.Start = func(path string) error {
		scenario.Left = true
		return start(path)
	}

	if scenario.Next != nil {
		scenario.Next(c)
	}
}

// configureOldProcess makes the old process of a hand-over record in scenario what it does. Its restart method runs the
// new process for as long as scenario.After takes, and then fails.
func configureOldProcess(c *Config, scenario *HandOverScenario) {
	GuardOf(c.Started).Process.Start = func(path string) error {
		scenario.Over = path
		return ErrKilled
	}
	c.Drain = func(context.Context) (func(), error) {
		scenario.Hooks++
		return func() {}, nil
	}
	c.Stop = func(context.Context) error {
		scenario.Hooks++
		return nil
	}

	c.Restart.Restart = func(context.Context, string) error {
		if scenario.After == nil {
			return errors.New("exit status 2")
		}
		successor := scenario.Boot()
		scenario.After(successor)
		successor.Dies()
		return errors.Join(errors.New("the successor ended"), scenario.Fails)
	}
}

// If the new process fails, the old one keeps serving without a restart, and its binary is restored. The record and the
// journal give the reason.
func TestFailedHandOverResumes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := []struct {
		name      string
		scenario  HandOverScenario
		wantState string
	}{
		{
			name:      "does not start",
			scenario:  HandOverScenario{},
			wantState: "exit status 2",
		},
		{
			name:      "dies on trial",
			scenario:  HandOverScenario{After: func(*Proc) { time.Sleep(3 * time.Second) }},
			wantState: "the successor ended",
		},
		{
			name:      "is never ready",
			scenario:  HandOverScenario{Next: neverReady, After: func(successor *Proc) { <-successor.Ended }},
			wantState: "no licence, 30m0s after its start",
		},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			scenario := tt.scenario
			old := startHandOver(t, &scenario)
			defer old.End()

			run, err := old.EndOfRun()
			must(t, err)
			wantFailed(t, run, "PutBack")
			wantContains(t, "final state", run.FinalState, tt.wantState)
			synctest.Wait()

			// The old binary is restored, and the turn is closed.
			saved := old.Journal()
			wantInstalled(t, scenario.Machine, "1.0.0")
			wantEqual(t, "failed binaries in the journal", len(saved.Failed), 1)
			wantEqual(t, "phase of the journal", saved.Phase, journal.PhaseNone)
			wantEqual(t, "restarts", scenario.Execs, 0)

			// The application has kept serving, so a later start does not tell it to restore anything.
			started, err := scenario.Start()
			must(t, err)
			wantEqual(t, "PutBackFrom at the next start", started.PutBackFrom, "")
			wantEqual(t, "calls of Drain and Stop", scenario.Hooks, 0)
			if scenario.Left {
				t.Error("the new process rolled itself back, want it to leave that to the old one")
			}
			wantNoLeftovers(t, scenario.Machine)

			// The same binary is not tried again.
			_, err = old.Retry(t.Context(), api.RetryOptions{})
			if err == nil || !strings.Contains(err.Error(), "rolled back") {
				t.Errorf("retry: got %v, want a refusal because the binary was rolled back", err)
			}
		})
	}
}

// Once it is accepted, the new process notifies the old one. If it dies later, the old one execs the new binary.
func TestAcceptedHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var run runstate.Run
		scenario := HandOverScenario{After: func(successor *Proc) {
			run, _ = successor.EndOfRun()
			synctest.Wait()
		}}

		old := startHandOver(t, &scenario)
		<-old.Ended

		wantFinished(t, run)
		wantEqual(t, "calls of Confirm", scenario.Confirms, 1)
		wantInstalled(t, scenario.Machine, "1.1.0")
		wantExec(t, &scenario, old)
	})
}

// wantExec checks that the old process of scenario has tried to replace itself with the installed binary.
func wantExec(t *testing.T, scenario *HandOverScenario, old *Proc) {
	t.Helper()
	wantEqual(t, "path of the exec", scenario.Over, scenario.Path)
	if old.Err == nil {
		t.Error("Run returned nil, want the error of the simulated exec")
	}
}

// If the old process cannot keep serving, it execs the installed binary: the new one if that has made the upgrade
// irreversible, and otherwise the old one, which reports the failure.
func TestFailedHandOverRestarts(t *testing.T) {
	tests := []struct {
		noWayBack bool // the new process calls NoWayBack before it dies

		wantVersion    string
		wantOnTrial    bool // what Boot reports to the binary that is started
		wantRolledBack bool
	}{
		{noWayBack: true, wantVersion: "1.1.0", wantOnTrial: true},
		{noWayBack: false, wantVersion: "1.0.0", wantRolledBack: true},
	}
	for _, tt := range tests {
		InBubble(t, fmt.Sprint("no way back ", tt.noWayBack), func(t *testing.T) {
			scenario := HandOverScenario{Fails: restart.ErrNotReacquired, After: func(successor *Proc) {
				if !tt.noWayBack {
					return
				}
				if err := successor.Guard.NoWayBack(t.Context()); err != nil {
					t.Error(err)
				}
			}}

			old := startHandOver(t, &scenario)
			<-old.Ended

			wantInstalled(t, scenario.Machine, tt.wantVersion)
			wantExec(t, &scenario, old)
			wantEqual(t, "calls of Drain and Stop", scenario.Hooks, 1) // the restart method has drained

			started, err := scenario.Start()
			must(t, err)
			defer GuardOf(started).Trial.End()
			wantEqual(t, "UpgradedFrom is set", started.UpgradedFrom != "", tt.wantOnTrial)
			wantEqual(t, "PutBackFrom is set", started.PutBackFrom != "", tt.wantRolledBack)
		})
	}
}
