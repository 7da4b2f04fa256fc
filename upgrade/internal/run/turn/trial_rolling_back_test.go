package turn_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade"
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

// A flakyReplacer cannot restore the previous binary while it is broken.
type flakyReplacer struct {
	Replacer
	broken *atomic.Bool
}

func (r flakyReplacer) Restore(ctx context.Context) error {
	if r.broken.Load() {
		return errors.New("the helper does not answer")
	}
	return r.Replacer.Restore(ctx)
}

// A rollback that cannot restore the files is repeated. Until it succeeds, the failed binary stays on trial, so that no
// run takes it for a good one.
func TestRollbackIsRepeated(t *testing.T) {
	for name, fail := range map[string]func(*Proc){
		"at the deadline":    func(*Proc) {},
		"after its analysis": func(p *Proc) { p.Guard.Reject(journal.CauseOther.Failure("fails every request")) },
	} {
		InBubble(t, name, func(t *testing.T) {
			var broken atomic.Bool
			broken.Store(true)
			machine, old := Begun(t, func(c *Config) {
				c.ConfirmTimeout = time.Minute
				UnreadyAs(c, "1.1.0", "no licence")
				c.Replacer = flakyReplacer{Replacer: &Executable{Program: c.Started.Program}, broken: &broken}
			})
			<-old.Ended
			proc := machine.Boot()
			defer proc.Dies()
			elapse(time.Second)

			fail(proc)
			elapse(3 * time.Minute)
			wantInstalled(t, machine, "1.1.0")
			wantEqual(t, "on trial", proc.Guard.OnTrial(), true)

			broken.Store(false)
			elapse(2 * time.Minute)
			wantInstalled(t, machine, "1.0.0")
			wantFailed(t, machine.RunToEnd(), "PutBack")
			wantNoLeftovers(t, machine)
		})
	}
}
