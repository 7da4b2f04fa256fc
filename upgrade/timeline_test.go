package upgrade_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The status has the times of all turns, even those that the transcript has dropped, and an accurate estimate of the
// remaining time.
func TestStatusTimesTheTurns(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := enginetest.NewClusterWith(t, func(c *upgrade.Config) { c.MinHealthy = 10 * time.Second },
			"m1", "m2", "m3", "m4", "m5", "m6", "m7", "m8", "m9")
		status := func() upgrade.Status {
			s, err := f.At("m1").Status(f.Ctx)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		f.Start("m1", upgrade.StartOptions{})
		time.Sleep(30 * time.Second)
		foretold := time.Now().Add(status().Left)
		run := f.Ends()
		if off := run.Ended.Sub(foretold).Abs(); off > 3*time.Second {
			t.Errorf("the run has ended at %v, and %v was foretold", run.Ended, foretold)
		}
		s := status()
		if s.Left != 0 || s.Transcript.Total == len(s.Transcript.Lines) {
			t.Errorf("%v left, and the transcript has %d of %d lines", s.Left, len(s.Transcript.Lines), s.Transcript.Total)
		}
		for _, m := range s.Members {
			turn := m.Turn
			if turn == nil || turn.Began.Before(run.Started) || turn.Left.Before(turn.Began) || turn.Back.Sub(turn.Left) != f.Away ||
				turn.Ended.Sub(turn.Back) < 10*time.Second || turn.Ended.After(run.Ended) {
				t.Errorf("the turn of %s: %+v", m.ID, turn)
			}
		}
	})
}
