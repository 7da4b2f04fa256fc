package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// This file supplies the facts for the trial of a binary that a local rollback restores; see journal.Return. Package
// guard acts on them.

const (
	restoredInterval = 250 * time.Millisecond // between two health checks of the restored binary
	obstacleInterval = 2 * wait.Routine       // between two looks for an obstacle to the return
)

// JudgeRestored checks the health of the restored binary until its trial is over, or ctx is done. It works beside the
// control loop, because a local rollback needs no record. It calls started whenever the binary is healthy, and at the
// end.
func (t *Trial) JudgeRestored(ctx context.Context, started func()) {
	defer started()
	defer t.Record.Wake() // the loop dismisses the watchdog

	for t.Started.RestoredOnTrial() {
		// The binary need not be ready if it was not ready before its upgrade.
		criteria := HealthCriteria{MustBeReady: t.journal().Bake.WasReady}
		_, problem := t.CheckServing(ctx, criteria)
		if ctx.Err() != nil {
			return
		}

		if problem.Why == "" {
			t.Started.Trial.Reached(time.Now()) // no outage keeps a healthy binary from passing
			started()
		} else {
			t.noteContact(ctx)
		}
		t.Started.JudgeRestored(problem)

		if wait.For(ctx, restoredInterval) != nil {
			return
		}
	}
}

// noteContact reports to the guard whether the record is readable, so that an outage does not count against the binary.
func (t *Trial) noteContact(ctx context.Context) {
	limited, cancel := wait.Within(ctx, limits.ReadyTimeout)
	defer cancel()

	if _, err := t.Record.Revision(limited); err != nil {
		t.Started.Trial.ShutOut(time.Now(), t.diagnose(ctx, err).ShutOut)
		return
	}
	t.Started.Trial.Reached(time.Now())
}

// NoteObstacleToReturn keeps the journal up to date on why the machine must not return to the observed binary after a
// local rollback. It runs until ctx is done.
func (t *Trial) NoteObstacleToReturn(ctx context.Context) {
	for ctx.Err() == nil {
		if !t.Started.Observed() {
			select {
			case <-t.observing:
			case <-ctx.Done():
			}
			continue
		}

		bake := t.journal().Bake
		if obstacle := t.obstacleToReturn(bake); obstacle != bake.Return.Obstacle {
			t.recordObstacle(bake, obstacle)
		}
		_ = wait.Tick(ctx, obstacleInterval) // the loop's condition notices a shutdown
	}
}

// obstacleToReturn returns what forbids a return to the binary that bake observes, or "".
func (t *Trial) obstacleToReturn(bake journal.Bake) reversal.Obstacle {
	facts := reversal.Facts{
		reversal.Barrier:   t.Started.Barrier().Check(bake.Version, "") != nil,
		reversal.Revoked:   len(t.Trust.RevokedOf(bake.Program)) > 0,
		reversal.Withdrawn: t.c.Checker.withdrawn(bake.Version),
	}
	return reversal.Decide(facts, reversal.AfterFailedStart).Reason
}

// recordObstacle writes obstacle to the journal, unless that no longer observes the binary of bake.
func (t *Trial) recordObstacle(bake journal.Bake, obstacle reversal.Obstacle) {
	err := t.Started.Journal.Note(func(j *journal.Journal) {
		if j.Bake.Program == bake.Program {
			j.Bake.Return.Obstacle = obstacle
		}
	})
	if err != nil {
		t.Log.Warn("cannot record in the journal whether a return to this binary is allowed", "error", err)
	}
}
