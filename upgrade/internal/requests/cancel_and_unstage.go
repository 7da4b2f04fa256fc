package requests

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Unstage cancels the run or restart in progress, or else discards the staged or ended run.
func (h *Handler) Unstage(ctx context.Context, opt api.UnstageOptions) error {
	if opt.SchemaUnchanged != "" {
		return h.update(ctx, func(v decide.View) (*runstate.Run, error) {
			return v.DeclareUnchanged(opt.SchemaUnchanged, opt.By, opt.Note)
		})
	}

	// A request that names a rolling restart never touches the run.
	restartCancelled, err := h.Rolling.Cancel(ctx, opt.Restart, opt.By)
	if err != nil {
		return err
	}
	if restartCancelled || opt.Restart != "" {
		return nil
	}
	return h.cancelOrRemoveRun(ctx, opt)
}

// cancelOrRemoveRun cancels the run in progress, or else removes the staged or ended run. It then waits until that has
// taken effect on this member.
func (h *Handler) cancelOrRemoveRun(ctx context.Context, opt api.UnstageOptions) error {
	// The callback is repeated after a write conflict, and only its last attempt counts.
	var cancelledID string // the run that is being cancelled
	var removed bool       // this call has removed a run
	err := h.update(ctx, func(v decide.View) (*runstate.Run, error) {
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
		return h.awaitCancelled(ctx, cancelledID)
	}
	if removed {
		return h.Staging.AwaitSweep(ctx)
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
func (h *Handler) awaitCancelled(ctx context.Context, run string) error {
	err := h.Record.Until(ctx, func(r runstate.Run) bool {
		own := r.Turn(h.Self)
		aboutToRestart := own != nil && own.State != tracking.Granted && own.State != tracking.Claimed
		removed := r.ID != run || r.Status == tracking.None
		return aboutToRestart || removed
	})
	if err != nil {
		return record.Unavailable(err)
	}
	return nil
}
