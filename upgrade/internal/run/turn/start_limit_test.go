package turn_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Before it restarts, a member records how long its new binary may take to start, because it cannot be asked later.
func TestStartLimitIsOnRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const confirmTimeout = 7 * time.Minute
		cluster := NewClusterWith(t, func(c *Config) { c.ConfirmTimeout = confirmTimeout }, "m1", "m2", "m3")
		var recorded time.Duration
		cluster.Once(InState("m2", tracking.Restarting), func() {
			recorded = cluster.Machines["m1"].Run().Turn("m2").Confirm
		})

		cluster.Start("m1", StartOptions{})

		wantFinished(t, cluster.Ends())
		if recorded != confirmTimeout {
			t.Errorf("limit in the turn of m2: got %v, want %v", recorded, confirmTimeout)
		}
	})
}
