package bake_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

const clockStep = 240 * time.Hour

func TestClockStepDoesNotEndIt(t *testing.T) {
	play(t, standalone, func(t *testing.T, s *scene) {
		defer enginetest.Skew.Store(0)
		enginetest.Skew.Store(int64(clockStep))
		// The journal reads the real clock, so its deadline moves instead.
		s.Must(s.At("m1").Guard.Journal.Edit(func(j *journal.Journal) {
			j.Bake.Lapses = j.Bake.Lapses.Add(-clockStep)
		}))
		s.after(time.Minute)

		s.crash("m1", 3)

		if got := s.Versions(); got != "m1 1.0.0" {
			t.Errorf("after three crashes: %s, want m1 1.0.0", got)
		}
	})
}

func TestClockStepDoesNotAllowACommit(t *testing.T) {
	play(t, three, func(t *testing.T, s *scene) {
		s.SetDowntime(10 * time.Minute)
		s.crash("m3", 1)
		defer enginetest.Skew.Store(0)
		enginetest.Skew.Store(int64(clockStep))

		err := s.At("m1").Commit(s.Ctx, api.CommitOptions{})

		enginetest.RefusedFor(t, err, "Baking")
	})
}

// A machine that resumes sees a step of the clock, and must not continue a bake time that a commit has outwaited.
func TestMissedCommitEndsIt(t *testing.T) {
	play(t, standalone, func(t *testing.T, s *scene) {
		// Restore the bake time after the commit, as if the machine had missed it.
		store := s.At("m1").Guard.Journal
		beforeCommit := store.Now().Bake
		s.Must(s.At("m1").Commit(s.Ctx, api.CommitOptions{}))
		s.Must(store.Edit(func(j *journal.Journal) { j.Bake = beforeCommit }))

		s.after(time.Minute)

		if s.At("m1").Guard.Observed() {
			t.Error("the bake time continues after the commit")
		}
	})
}
