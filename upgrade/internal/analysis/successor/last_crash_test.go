package successor_test

import (
	"sync/atomic"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// After earlier crashes, a member rolls back at its first crash as the leader. No second crash can then condemn the
// release, so this one has to: otherwise the other members would keep a release that cannot lead.
func TestLastCrashAsTheLeaderRollsBackAll(t *testing.T) {
	var crashes atomic.Bool
	app := App{Tick: func(r *Replica) { r.Crash = r.New && r.Leads && crashes.Load() }}

	play(t, "crashes", app, func(t *testing.T, c *Replicated) {
		awaitTransfer(c)
		c.Must(c.At("m2").EditJournal(func(j *journal.Journal) { j.Bake.Crashes = j.Bake.Limit - 1 }))
		crashes.Store(true)

		c.WantEnd(reasons.LeaderFailed, "crashed 3 times after its trial, the last time as the leader", AllOld)
	})
}
