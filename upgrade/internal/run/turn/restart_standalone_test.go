package turn_test

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// On a standalone server, the drain may outlast the permission to restart, since no other member competes for it.
// Clients are drained only once.
func TestDrainOutlastsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		drains := 0
		machine, proc := Begun(t, func(c *Config) {
			c.RestartLease = 5 * time.Second
			c.DrainTimeout = time.Minute
			c.Drain = func(context.Context) (func(), error) {
				drains++
				time.Sleep(20 * time.Second)
				return nil, nil
			}
		})

		<-proc.Ended

		wantInstalled(t, machine, "1.1.0")
		wantEqual(t, "calls of Drain", drains, 1)
		if transcript := machine.Transcript(); strings.Contains(transcript, "did not use its permission") {
			t.Errorf("the server returned its permission, want it renewed:\n%s", transcript)
		}
		machine.RunToEnd()
	})
}

// If the run is cancelled during the drain, a standalone server accepts clients again before it writes anything.
// Nothing of the upgrade remains, and the rollback target is unchanged.
func TestCancelledDuringDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var proc *Proc
		var clientsWait atomic.Bool
		var drains, undos int
		forbidWritesWhileDrained := func(op, _ string) (bool, error) {
			if op == trackingtest.OpSwap && clientsWait.Load() {
				t.Error("the record is written while clients are waiting")
			}
			return true, nil
		}
		cancelInFirstDrain := func(context.Context) (func(), error) {
			drains++
			if drains > 1 {
				return nil, nil
			}

			go func() { _ = proc.Unstage(t.Context(), api.UnstageOptions{By: "jane"}) }()
			synctest.Wait()
			clientsWait.Store(true)
			undo := func() {
				undos++
				clientsWait.Store(false)
			}
			return undo, nil
		}
		machine := NewMachine(t)
		machine.Edit = func(c *Config) {
			if c.Started.Identity.Version == "1.1.0" {
				c.Tracking = trackingtest.Faulty(c.Tracking, forbidWritesWhileDrained)
				c.Drain = cancelInFirstDrain
			}
		}

		// An ordinary upgrade makes 1.0.0 the rollback target.
		proc = machine.Boot()
		startUpgrade(t, proc, "1.1.0")
		<-proc.Ended
		proc = machine.Boot()
		defer proc.End()
		run, err := proc.EndOfRun()
		must(t, err)
		wantFinished(t, run)

		// The next upgrade is cancelled in its drain.
		startUpgrade(t, proc, "1.2.0")
		elapse(time.Minute)
		wantEqual(t, "status of the run", machine.Run().Status, tracking.None)
		wantEqual(t, "calls of Drain", drains, 1)
		wantEqual(t, "undone drains", undos, 1)
		wantInstalled(t, machine, "1.1.0")
		wantNoLeftovers(t, machine)

		// A rollback still goes to 1.0.0.
		_, err = proc.Rollback(t.Context(), api.RollbackOptions{})
		must(t, err)
		<-proc.Ended
		wantInstalled(t, machine, "1.0.0")
	})
}

// While the record is unreachable, a standalone server does not restart, and accepts clients again.
func TestRecordIsGoneWhileDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unreachable atomic.Bool
		var drains, undos int
		machine, proc := Begun(t, func(c *Config) {
			c.Tracking = trackingtest.Faulty(c.Tracking, func(_, _ string) (bool, error) {
				if unreachable.Load() {
					return false, syscall.EIO
				}
				return true, nil
			})
			c.Drain = func(context.Context) (func(), error) {
				drains++
				unreachable.Store(drains == 1)
				return func() { undos++ }, nil
			}
		})

		// The record fails from the first drain on.
		elapse(time.Minute)
		wantEqual(t, "calls of Drain", drains, 1)
		wantEqual(t, "undone drains", undos, 1)
		wantInstalled(t, machine, "1.0.0")

		// Once it is back, the server drains again and restarts.
		unreachable.Store(false)
		<-proc.Ended
		wantFinished(t, machine.RunToEnd())
		wantEqual(t, "calls of Drain", drains, 2)
	})
}
