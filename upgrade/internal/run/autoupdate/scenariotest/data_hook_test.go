package scenariotest

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// The check data-hook refuses only an operator's upgrade. Otherwise the release with the fix could never arrive.
func TestDataHookHoldsNoAutomaticUpdate(t *testing.T) {
	tiertest.Slow(t)
	failCheck := func(c *upgrade.Config) { _ = c.Started.PrepareData(&datafiles.Set{Late: "set too late"}) }
	play(t, []string{"m1", "m2", "m3"}, failCheck, func(t *testing.T, s *scene) {
		report, err := s.At("m1").Check(t.Context(), api.CheckOptions{})
		if err != nil || report.Ready {
			t.Fatalf("the check has passed: %v", err)
		}

		s.policy(aged)
		s.site.Publish("1.1.0")
		s.refresh()
		s.after(time.Hour)

		s.waits("1.1.0", "UpToDate")
	})
}
