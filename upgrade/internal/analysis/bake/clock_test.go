package bake_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

const step = 240 * time.Hour

func TestClockStepDoesNotEndIt(t *testing.T) {
	play(t, three[:1], func(t *testing.T, s *scene) {
		defer enginetest.Skew.Store(0)
		enginetest.Skew.Store(int64(step))
		// The journal reads the real clock, so its deadline moves instead.
		s.Must(s.At("m1").Guard.Journal.Edit(func(j *journal.Journal) { j.Bake.Lapses = j.Bake.Lapses.Add(-step) }))
		s.after(time.Minute)
		s.crash("m1", 3)
		if got := s.Versions(); got != "m1 1.0.0" {
			t.Errorf("after three crashes: %s", got)
		}
	})
}

func TestClockStepDoesNotAllowACommit(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		defer enginetest.Skew.Store(0)
		s.SetDowntime(10 * time.Minute)
		s.crash("m3", 1)
		enginetest.Skew.Store(int64(step))
		enginetest.RefusedFor(t, s.At("m1").Commit(s.Ctx, upgrade.CommitOptions{}), "Baking")
	})
}

// A machine that resumes sees a step of the clock, and must not continue a bake time that a commit has outwaited.
func TestMissedCommitEndsIt(t *testing.T) {
	play(t, three[:1], func(t *testing.T, s *scene) {
		ledger := s.At("m1").Guard.Journal
		before := ledger.Now().Bake
		s.Must(s.At("m1").Commit(s.Ctx, upgrade.CommitOptions{}))
		s.Must(ledger.Edit(func(j *journal.Journal) { j.Bake = before }))
		if s.after(time.Minute); s.At("m1").Guard.Observed() {
			t.Error("the bake time continues after the commit")
		}
	})
}
