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
		f := NewClusterWith(t, func(c *Config) { c.ConfirmTimeout = 7 * time.Minute }, "m1", "m2", "m3")
		var limit time.Duration
		f.Once(InState("m2", tracking.Restarting), func() { limit = f.Machines["m1"].Run().Turn("m2").Confirm })
		f.Start("m1", StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished || limit != 7*time.Minute {
			t.Errorf("%s, and %v on record", r.Status, limit)
		}
	})
}
