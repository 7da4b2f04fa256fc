package autoupdate

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
)

// deadState is what the leader remembers about a dead release. It is zero if there is none.
type deadState struct {
	version string
	foundAt time.Time
	refusal *tracking.Waiting // why the last request for the rollback has failed; it is repeated at Until
}

// Check waits until a round of the loop finds a dead release whose rollback is due, and returns that finding if it
// still holds. It implements response.Monitor.
func (f *Follower) Check(ctx context.Context) response.Finding {
	select {
	case <-f.rollbackDue:
	case <-ctx.Done():
		return response.Finding{}
	}

	// The publisher may have offered a fix since the last poll, or have taken the withdrawal back.
	if time.Since(f.Known().CheckedAt) >= confirmAge {
		f.pollWithin(ctx, confirmTimeout)
	}
	s, err := f.survey(ctx)
	if err != nil {
		return response.Finding{} // the next round tries again
	}

	found, due := f.judgeWithdrawn(s)
	if due {
		found.Then = f.noteOutcome
	}
	return found
}

// watchWithdrawn is the part of a round that concerns a withdrawn release. It wakes Check if a rollback is due.
func (f *Follower) watchWithdrawn(s *survey) {
	if _, due := f.judgeWithdrawn(s); due {
		wait.Signal(f.rollbackDue)
	}
}

// judgeWithdrawn decides what becomes of a withdrawn release that runs, and keeps the answer for the status. The
// finding is zero unless a rollback is due. Only the leader judges, because it alone sees all alarms.
func (f *Follower) judgeWithdrawn(s *survey) (_ response.Finding, due bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	unattended := s.shared.policy.Mode == api.AutoInstall
	if !s.view.Leads() || !unattended || s.runningWithdrawn() == nil || s.view.Committed() {
		f.dead = deadState{}
		f.own.Rollback = nil
		return response.Finding{}, false
	}

	version := s.deadVersion()
	if version == "" {
		f.dead = deadState{}
		f.own.Rollback = waiting(reasons.Withdrawn, "", "it is rolled back automatically only under an open alarm")
		return response.Finding{}, false
	}
	if f.dead.version != version {
		f.dead = deadState{version: version, foundAt: s.now}
	}

	found, why := s.planRollback(version, f.dead.foundAt, f.c.NoRollback)
	if refusal := f.dead.refusal; why == nil && refusal != nil && refusal.Until.After(s.now) {
		why = refusal
	}
	if why != nil {
		f.own.Rollback = why
		return response.Finding{}, false
	}

	f.own.Rollback = waiting(reasons.Withdrawn, "", "its automatic rollback to %s is due", found.Release.Target)
	return found, true
}

// noteOutcome keeps a failed request for a rollback for the status, and delays its repetition.
func (f *Follower) noteOutcome(_ context.Context, outcome response.Outcome) {
	if outcome.Text == "" {
		return // no member runs the release any more
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if outcome.Requested {
		f.own.Rollback = waiting(reasons.Withdrawn, "", "%s", outcome.Text)
		return
	}

	// The text may quote an error of the application, so its reason is one that read-only callers see no text for.
	retryAt := f.c.Clock.Now().Add(obstaclePause)
	f.dead.refusal = until(retryAt, waiting(reasons.PrerequisiteFailed, "", "%s", outcome.Text))
	f.own.Rollback = f.dead.refusal
}
