package successor_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A member that has stopped applying the log hears of no change, not even of its own write. It must still take part in
// a rollback that an operator has requested from it.
func TestRollbackRequestedAtStalledMember(t *testing.T) {
	play(t, "stalls", App{}, func(t *testing.T, c *Replicated) {
		c.Settles()
		c.With("m3", func(r *Replica) { r.Stalled = true })
		c.After(time.Minute)

		_, err := c.At("m3").Rollback(t.Context(), api.RollbackOptions{})
		c.Must(err)
		c.After(3 * time.Minute)

		c.Want(AllOld)
	})
}
