package successor_test

import (
	"sync/atomic"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

func TestUnknownExitsOfALeaderBarNoRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var exits atomic.Bool
	app := App{Tick: func(r *Replica) { r.Crash = r.New && r.Leads && exits.Load() }}

	play(t, "exits", app, func(t *testing.T, c *Replicated) {
		awaitTransfer(c)
		for _, member := range []string{"m2", "m3"} { // the cause of a simulated crash is always known
			c.Must(c.At(member).EditJournal(func(j *journal.Journal) { j.Bake.Unknown = 1 }))
		}
		exits.Store(true)

		c.WantEnd(reasons.LeaderFailed, "must call AskedToEnd", AllOld)
		for member := range c.Machines {
			if failed := c.At(member).Journal().Failed; len(failed) > 0 {
				t.Errorf("%s lists %+v as failed, want no binary", member, failed)
			}
		}
	})
}
