package turn_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// If Stop outlasts the permission to restart, nothing is installed, because the run may have failed meanwhile. The old
// binary requests permission again.
func TestStopOutlastsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stops := 0
		machine := NewMachine(t)
		machine.Edit = func(c *Config) {
			c.RestartLease = 5 * time.Second
			c.StopTimeout = time.Minute
			c.Stop = func(context.Context) error {
				stops++
				if stops == 1 {
					time.Sleep(6 * time.Second)
				}
				return nil
			}
		}
		proc := machine.Boot()

		// The first Stop is too slow.
		startUpgrade(t, proc, "1.1.0")
		<-proc.Ended
		wantInstalled(t, machine, "1.0.0")

		// The next process completes the turn.
		wantFinished(t, machine.RunToEnd())
		wantInstalled(t, machine, "1.1.0")
		wantEqual(t, "calls of Stop", stops, 2)
	})
}
