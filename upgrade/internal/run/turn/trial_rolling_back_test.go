package turn_test

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// During a local rollback, the record shows that rollback, rather than an unwritable journal.
func TestReportsLocalRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := Swapped(t)
		machine.Edit = neverReady
		proc := machine.Boot()
		defer proc.Dies()
		time.Sleep(time.Minute)

		// The guard begins a rollback by sealing the journal.
		err := proc.Guard.Journal.Seal(func(j *journal.Journal) {
			j.Phase = journal.PhaseReturning
			j.Why = "has no licence"
		})
		must(t, err)
		elapse(time.Minute)

		waiting := machine.Run().Waiting
		if waiting == nil || waiting.Reason != "PuttingBack" {
			t.Fatalf("the run waits for %+v, want PuttingBack", waiting)
		}
		wantContains(t, "message", waiting.Message, "is rolling back to the previous binary: 1.1.0 has no licence")
	})
}
