package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Unstage cancels the upgrade or rollback in progress. If there is none, it discards the staged or ended run, with its
// archive and unpacked files. It returns when that is complete on this member or, if this member's turn can no longer
// be stopped, once the cancellation is stored in the record. Repeating it within a minute succeeds.
//
// During a rolling restart, Unstage only cancels the restart and returns immediately. A member that is already
// restarting completes its turn. Set opt.Restart to the ID of the restart, so that a late or repeated call removes
// nothing; otherwise such a call also removes the result of an ended restart. A drain is cancelled in the same way, and
// its member returns to service. A rollback that makes progress beside a drain is cancelled first.
//
// If opt.SchemaUnchanged names a version, Unstage retracts that version's call of [Started.NoWayBack], so that older
// fleet members may serve again. This is refused (NotRetractable) after [Orchestrator.Commit] has finalized the
// version, and while a member serves with that version or a newer one.
func (o *Orchestrator) Unstage(ctx context.Context, opt api.UnstageOptions) error {
	if opt.SchemaUnchanged != "" {
		return o.update(ctx, func(v decide.View) (*runstate.Run, error) {
			return v.DeclareUnchanged(opt.SchemaUnchanged, opt.By, opt.Note)
		})
	}

	// A request that names a rolling restart never touches the run.
	restartCancelled, err := o.rolling.Cancel(ctx, opt.Restart, opt.By)
	if err != nil {
		return err
	}
	if restartCancelled || opt.Restart != "" {
		return nil
	}
	return o.cancelOrRemoveRun(ctx, opt)
}

// cancelOrRemoveRun cancels the run in progress, or else removes the staged or ended run. It then waits until that has
// taken effect on this member.
func (o *Orchestrator) cancelOrRemoveRun(ctx context.Context, opt api.UnstageOptions) error {
	// The callback is repeated after a write conflict, and only its last attempt counts.
	var cancelledID string // the run that is being cancelled
	var removed bool       // this call has removed a run
	err := o.update(ctx, func(v decide.View) (*runstate.Run, error) {
		cancelledID = ""
		removed = false

		// A run whose rollback is queued (GoesBack) is treated like one in progress.
		if v.Run.Status == tracking.Working || v.Run.GoesBack() {
			cancelledID = v.Run.ID
			return cancelledRun(&v, opt), nil
		}

		next, err := removedRun(&v, opt.By)
		// With the status None there is no run, and next at most drops the result of a rolling restart.
		removed = next != nil && v.Run.Status != tracking.None
		return next, err
	})
	if err != nil {
		return err
	}

	if cancelledID != "" {
		return o.awaitCancelled(ctx, cancelledID)
	}
	if removed {
		return o.staging.AwaitSweep(ctx)
	}
	return nil
}

// cancelledRun returns the run in v with the operator's request to cancel it, or nil if that is already recorded.
func cancelledRun(v *decide.View, opt api.UnstageOptions) *runstate.Run {
	// A pending rollback already implies the cancellation, and can itself be cancelled once it has started.
	if v.Run.GoesBack() || v.Run.Wish == tracking.Cancel {
		return nil
	}

	run := v.Draft()
	run.Wish = tracking.Cancel
	run.CancelledBy = opt.By
	run.Waiting = v.Run.Waiting
	run.SetNote(runstate.RunNote{Of: run.ID, By: opt.By, Cancel: true, Note: opt.Note})
	run.Add(v.Now, "", "run.cancelling", "cancelling"+decide.By(opt.By)+"; no further member is started")
	return &run
}

// removedRun returns the value to write to the record in order to remove the staged or ended run in v, and the result
// of any ended rolling restart. It returns nil if there is nothing to write.
func removedRun(v *decide.View, by string) (*runstate.Run, error) {
	if v.Run.Restart.InProgress() { // the restart began after Unstage looked for one
		return nil, v.Restarting()
	}

	if v.Run.Status != tracking.None {
		run := v.Tombstone(by).Run
		run.Restart = nil
		return &run, nil
	}
	if v.Run.Restart != nil { // there is no run, only the result of a rolling restart
		run := v.Draft()
		run.Restart = nil
		return &run, nil
	}

	// There is nothing to remove. That is no error if the request repeats a recent removal.
	justRemoved := !v.Run.Removed.IsZero() && v.Now.Sub(v.Run.Removed) < unstageRetryWindow
	if justRemoved {
		return nil, nil
	}
	return nil, nothingStaged("leave it so")
}

// unstageRetryWindow is how long after a removal another Unstage counts as a retry after a lost response, and succeeds.
// drpcli retries for 20 s.
const unstageRetryWindow = time.Minute

// awaitCancelled waits until the cancelled run is removed. It returns early if this member is about to restart, because
// the open request would delay the restart.
func (o *Orchestrator) awaitCancelled(ctx context.Context, run string) error {
	err := o.record.Until(ctx, func(r runstate.Run) bool {
		own := r.Turn(o.self)
		aboutToRestart := own != nil && own.State != tracking.Granted && own.State != tracking.Claimed
		removed := r.ID != run || r.Status == tracking.None
		return aboutToRestart || removed
	})
	if err != nil {
		return record.Unavailable(err)
	}
	return nil
}
