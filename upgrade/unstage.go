package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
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
func (o *Orchestrator) Unstage(ctx context.Context, opt UnstageOptions) error {
	if opt.SchemaUnchanged != "" {
		return o.update(ctx, func(v decide.View) (*tracking.Run, error) {
			return v.DeclareUnchanged(opt.SchemaUnchanged, opt.By, opt.Note)
		})
	}
	if found, err := o.rolling.Cancel(ctx, opt.Restart, opt.By); found || err != nil || opt.Restart != "" {
		return err
	}
	cancelled := ""
	removed := false
	err := o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		r := v.Draft()
		cancelled = ""
		removed = false
		switch {
		// A pending rollback already implies the cancellation, and can itself be cancelled once it has started.
		case r.GoesBack(), r.Status == tracking.Working && r.Wish == tracking.Cancel:
			cancelled = r.ID
			return nil, nil
		case r.Status == tracking.Working:
			cancelled = r.ID
			r.Wish = tracking.Cancel
			r.CancelledBy = opt.By
			r.Waiting = v.Run.Waiting
			r.SetNote(tracking.RunNote{Of: r.ID, By: opt.By, Cancel: true, Note: opt.Note})
			r.Add(v.Now, "", "run.cancelling", "cancelling"+decide.By(opt.By)+"; no further member is started")
			return &r, nil
		case r.Restart.InProgress(): // the restart began after the check above
			return nil, v.Restarting()
		case r.Status != tracking.None:
			r = v.Tombstone(opt.By).Run
			removed = true
			fallthrough
		case r.Restart != nil:
			r.Restart = nil
			return &r, nil
		case !r.Removed.IsZero() && v.Now.Sub(r.Removed) < unstageRetryWindow:
			return nil, nil
		}
		return nil, nothingStaged("leave it so")
	})
	switch {
	case err != nil:
		return err
	case cancelled != "":
		return o.awaitCancelled(ctx, cancelled)
	case !removed:
		return nil
	}
	return o.staging.AwaitSweep(ctx)
}

// unstageRetryWindow is how long after a removal another Unstage counts as a retry after a lost response, and succeeds.
// drpcli retries for 20 s.
const unstageRetryWindow = time.Minute

// awaitCancelled waits until the cancelled run is removed. It returns early if this member is about to restart, because
// the open request would delay the restart.
func (o *Orchestrator) awaitCancelled(ctx context.Context, run string) error {
	err := o.record.Until(ctx, func(r tracking.Run) bool {
		if t := r.Turn(o.self); t != nil && t.State != tracking.Granted && t.State != tracking.Claimed {
			return true
		}
		return r.ID != run || r.Status == tracking.None
	})
	if err != nil {
		return record.Unavailable(err)
	}
	return nil
}
