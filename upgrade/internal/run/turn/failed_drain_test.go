package turn_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The failure of a slow drain says for how long clients were held up, and is dated at the end of that drain.
func TestFailedDrainReportsItsStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const drainTime = 4 * time.Second
		var lastFailure time.Time
		_, proc := Begun(t, func(c *Config) {
			c.Drain = func(context.Context) (func(), error) {
				time.Sleep(drainTime)
				lastFailure = time.Now()
				return nil, errors.New("2 uploads go on")
			}
		})
		defer proc.End()

		run, err := proc.EndOfRun()
		must(t, err)
		synctest.Wait()

		stall := fmt.Sprintf("held up new clients for %v", drainTime)
		wantContains(t, "final state", run.FinalState, stall)

		var reportedAt time.Time
		for _, line := range run.Log {
			if line.Type == "member.failed" {
				reportedAt = line.At
			}
		}
		if reportedAt.Before(lastFailure) {
			t.Errorf("the failure is dated %v, but the drain failed at %v", reportedAt, lastFailure)
		}
	})
}
