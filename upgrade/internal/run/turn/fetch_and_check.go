package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Hold takes the next step toward having a verified copy of the run's release on this member. If the member rejects the
// release or has lost it, that fails its turn, its checks or the run.
func (t *Turn) Hold(ctx context.Context, v *decide.View) error {
	rejection, err := t.Staging.Hold(ctx, v)
	if rejection == nil {
		return err
	}

	// This member can never hold the release. That fails its turn if it has one, or the run of a standalone server.
	if v.Run.Turn(t.Self) != nil {
		return t.fail(ctx, v, rejection.Reason, rejection.Text)
	}
	if v.Standalone() {
		return t.Apply(ctx, v, v.FailRun(v.Draft(), t.Self, rejection.Reason, t.Self+" "+rejection.Text))
	}
	t.rejectInChecks(ctx, v, rejection)
	return nil
}

// rejectInChecks sets the result of this member's checks, after it has rejected the run's release. The checks fail,
// unless the member needs no archive.
func (t *Turn) rejectInChecks(ctx context.Context, v *decide.View, rejection *runstate.Lack) {
	needsArchive := t.Staging.Reject(ctx, v, *rejection) // if so, this adds the rejection to the member's report
	if !needsArchive {
		// This member already runs the release, so it passes without the archive.
		t.c.Checker.SetResult(runstate.Checked{Run: v.Run.ID, Target: v.Local.Digest, Waves: true})
		return
	}

	// The failed check ends an upgrade in progress. A rollback continues without this member.
	if v.Run.Kind == tracking.KindRollback {
		rejection.Reason = reasons.NoPrevious
	}
	t.c.Checker.SetResult(runstate.Checked{Run: v.Run.ID, Reason: rejection.Reason, Text: rejection.Text})
}

// Check checks this machine for the run, unless the request that started it has done so, and
// reports the result.
func (t *Turn) Check(ctx context.Context, v *decide.View) error {
	checker := t.c.Checker
	if checker.result(v.Run.ID) != nil {
		return t.Report(ctx, *v)
	}
	if v.Run.Kind == tracking.KindRollback {
		return t.checkForRollback(ctx, v)
	}

	checker.SetResult(checker.checkUpgrade(ctx, v))
	return t.Report(ctx, *v)
}

// checkForRollback checks this machine for the rollback in v, and reports the result once there is one.
func (t *Turn) checkForRollback(ctx context.Context, v *decide.View) error {
	if err := t.c.Trial.endForRollback(ctx, v); err != nil {
		return err
	}

	checker := t.c.Checker
	result, refusal := checker.checkRollback(ctx, v, v.Run, v.Run.Overrides)
	if refusal != nil {
		checker.keepProbeOutput(v.Run.ID, refusal.Checks)
	}

	// Without a result, the archive of the rollback target must be fetched before the checks can finish.
	if result.Run == "" {
		t.mu.Lock()
		t.fetchFor = v.Run.ID
		t.mu.Unlock()
		return nil
	}

	checker.SetResult(result)
	return t.Report(ctx, *v)
}
