package upgrade_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// If a member rolls back locally before a requested rollback begins, the result must not claim that nothing was
// replaced, or suggest a commit that would delete the rollback target of an earlier upgrade.
func TestRollbackNowAfterLocalRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.Sim.Lead("m1")
		f.Machines["m2"].Edit = func(c *Config) {
			c.ConfirmTimeout = time.Minute
			if c.Started.Identity.Version == "1.2.0" {
				c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
					if op == trackingtest.OpSwap {
						return false, errors.New("read-only")
					}
					return true, nil
				})
			}
		}
		f.At("m2").Kill(ErrKilled)
		f.Rest()
		Stage(t, f.At("m1"), "1.2.0")
		asked := requestRollbackWhen(f, "m1", InState("m2", tracking.Restarting), func(*Proc) {})
		if _, err := f.At("m1").Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		r := awaitRollback(f, <-asked, "1.1.0")
		if strings.Contains(r.FinalState, "nothing was replaced") || !strings.Contains(r.FinalState, "no member ran 1.2.0 by then") {
			t.Error(r.FinalState)
		}
		s, err := f.At("m1").Status(t.Context())
		if err != nil || slices.Contains(s.Actions, "commit") || s.Progress.Skipped != 3 {
			t.Errorf("%v, %+v, %v", s.Actions, s.Progress, err)
		}
	})
}
