package rolling_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// An application without a Drain hook gets GraceTime before its restart, as in an upgrade.
func TestGraceTime(t *testing.T) {
	withGrace := func(c *Config) {
		c.Drain = nil
		c.GraceTime = time.Minute
	}

	InBubble(t, "the restart waits for it", func(t *testing.T) {
		f, run := three(t, withGrace)
		begin(t, f.At("m1"), "m2")

		restart := ends(t, run, "", "1 of 1")
		if took := restart.Ended.Sub(restart.Started); took < time.Minute {
			t.Errorf("the restart took %v, want at least the grace time", took)
		}
	})

	InBubble(t, "a cancellation frees the member for the next command", func(t *testing.T) {
		f, run := three(t, withGrace)
		begin(t, f.At("m1"), "m2")
		time.Sleep(5 * time.Second)
		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
		cancelled := ends(t, run, reasons.Cancelled, "0 of 1")

		f.Must(askToDrain(f.At("m2"), api.DrainOptions{Follows: cancelled.ID}, 20*time.Second))
	})
}
