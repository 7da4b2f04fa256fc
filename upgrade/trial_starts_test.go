package upgrade_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A binary that never crashes but is never healthy is rolled back once its starts add up to ConfirmTimeout, unless it
// has lost contact. This matters if the previous binary did not measure its startup time; otherwise the first overdue
// shutdown suffices.
func TestStartsAddUp(t *testing.T) {
	for name, c := range map[string]struct {
		lives time.Duration
		ends  func(s *Started)
		serve bool // it serves, without contact to the record
		most  int  // starts until the rollback; 0 if there is none
	}{
		"dies late":           {90 * time.Second, func(s *Started) { GuardOf(s).Trial.End() }, false, 30},
		"is asked to end":     {45 * time.Second, func(s *Started) { s.AskedToEnd() }, false, 40},
		"is ended much later": {20 * time.Minute, func(s *Started) { s.AskedToEnd() }, false, 2},
		"has lost contact":    {90 * time.Second, func(s *Started) { GuardOf(s).Trial.End() }, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := Swapped(t)
				m.Rewrite(func(j *journal.Journal) { j.Guard.Took = 0 })
				for n := range 60 {
					s, err := m.Start()
					if errors.Is(err, ErrKilled) {
						if n != c.most || m.Installed() != "1.0.0" {
							t.Fatalf("put back after %d starts, want %d: %s is installed", n, c.most, m.Installed())
						}
						WantRolledBack(t, m, "was unhealthy for a total of 30m0s")
						return
					}
					if err != nil {
						t.Fatal(err)
					}
					if c.serve {
						GuardOf(s).Trial.Runs()
					}
					time.Sleep(c.lives)
					synctest.Wait()
					c.ends(s)
					if n == 59 && c.most != 0 {
						t.Error("it stays")
					}
				}
			})
		})
	}
}
