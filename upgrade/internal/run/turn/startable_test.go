package turn_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// settings are the application's settings, which a test can break.
type settings struct{ broken atomic.Bool }

// check returns why the server could not start with the settings.
func (s *settings) check(context.Context) error {
	if s.broken.Load() {
		return errors.New("line 3 is no setting")
	}
	return nil
}

// A server that could not start again is refused by the check, and by its turn if that is found
// only then. It is neither drained nor stopped, unless the operator skips the check.
func TestUnstartableIsNotStopped(t *testing.T) {
	for checkID, connect := range map[string]func(*Config, *settings){
		"next-start": func(c *Config, s *settings) { c.Startable = s.check },
		"restart-method": func(c *Config, s *settings) {
			c.Restart.Check = func(ctx context.Context, _ string) error { return s.check(ctx) }
		},
	} {
		InBubble(t, checkID, func(t *testing.T) {
			var settings settings
			var drainedOrStopped atomic.Bool
			machine := NewMachine(t)
			machine.Edit = func(c *Config) {
				c.Drain = func(context.Context) (func(), error) {
					drainedOrStopped.Store(true)
					return nil, nil
				}
				c.Stop = func(context.Context) error {
					drainedOrStopped.Store(true)
					return nil
				}
				connect(c, &settings)
			}
			failed := make(chan runstate.Run, 1)
			machine.Seen = func(run runstate.Run) {
				if len(run.Turns) > 0 { // all checks of the run have passed
					settings.broken.Store(true)
				}
				if run.Status == tracking.Failed && len(failed) == 0 {
					failed <- run
				}
			}
			proc := machine.Boot()

			// The turn finds the broken settings.
			startUpgrade(t, proc, "1.1.0")
			select {
			case <-proc.Ended:
				t.Fatal("the server was restarted, want its turn to fail")
			case run := <-failed:
				wantContains(t, "final state", run.FinalState, "line 3 is no setting")
			}
			wantEqual(t, "drained or stopped", drainedOrStopped.Load(), false)
			wantInstalled(t, machine, "1.0.0")

			// So does the check from now on.
			report, err := proc.Check(t.Context(), api.CheckOptions{})
			must(t, err)
			wantEqual(t, "ready for an upgrade", report.Ready, false)
			if check := CheckOf(report.Checks, "m1", checkID); check.Result != api.Fail || !check.Skippable {
				t.Errorf("check: got %+v, want a skippable failure", check)
			}

			// The operator can overrule it.
			_, err = proc.Retry(t.Context(), api.RetryOptions{Skip: []string{checkID}})
			must(t, err)
			<-proc.Ended
			wantFinished(t, machine.RunToEnd())
		})
	}
}

// Settings that break during a long drain are found before Stop, and clients are let in again.
func TestUnstartableAfterTheDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var settings settings
		var undone atomic.Bool
		machine := NewMachine(t)
		machine.Edit = func(c *Config) {
			c.Startable = settings.check
			c.Drain = func(context.Context) (func(), error) {
				time.Sleep(5 * time.Second)
				settings.broken.Store(true)
				return func() { undone.Store(true) }, nil
			}
			c.Stop = func(context.Context) error {
				t.Error("the application was stopped, although it could not start again")
				return nil
			}
		}
		proc := machine.Boot()
		defer proc.End()

		startUpgrade(t, proc, "1.1.0")
		time.Sleep(time.Minute)

		run, err := proc.Record(t.Context())
		must(t, err)
		wantContains(t, "final state", run.FinalState, "line 3 is no setting")
		wantEqual(t, "the drain was undone", undone.Load(), true)
		wantInstalled(t, machine, "1.0.0")
		wantNoLeftovers(t, machine)
	})
}
