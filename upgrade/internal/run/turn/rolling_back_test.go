package turn_test

import (
	"context"
	"errors"
	"strings"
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
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			if c.Started.Identity.Version == "1.1.0" {
				c.Ready = func(context.Context) error { return errors.New("no licence") }
			}
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		q := m.Boot()
		defer q.Dies()
		time.Sleep(time.Minute)
		if err := q.Guard.Journal.Seal(func(j *journal.Journal) { j.Phase, j.Why = journal.PhaseReturning, "has no licence" }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if w := m.Run().Waiting; w == nil || w.Reason != "PuttingBack" ||
			!strings.Contains(w.Message, "is rolling back to the previous binary: 1.1.0 has no licence") {
			t.Errorf("the record waits for %+v", w)
		}
	})
}
