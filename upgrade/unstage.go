package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Unstage cancels a run that works. Otherwise it removes what is staged or has ended: the
// archive, its unpacked files, and the record. It returns when that is done on this
// member. If the turn of this member can no longer be stopped, it returns when the
// cancellation is on record. Repeating it within a minute succeeds.
//
// During a rolling restart it only cancels that, and returns at once. A member that is already restarting completes
// its turn. Set Restart in opt, so that a late or repeated call removes nothing. Without it, the result of a restart
// that has ended is removed too.
//
// With SchemaUnchanged it restores the fleet's limit from before the NoWayBack of that version. That is
// refused (NotRetractable) after a commit of the version, and while a member serves with it or a newer one.
func (o *Orchestrator) Unstage(ctx context.Context, opt UnstageOptions) error {
	if opt.SchemaUnchanged != "" {
		return o.update(ctx, func(v decide.View) (*tracking.Run, error) {
			return v.DeclareUnchanged(opt.SchemaUnchanged, opt.By, opt.Note)
		})
	}
	if found, err := o.rolling.Cancel(ctx, opt.Restart, opt.By); found || err != nil || opt.Restart != "" {
		return err
	}
	cancelled, removed := "", false
	err := o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		r := v.Draft()
		cancelled, removed = "", false
		switch {
		// A rollback that is to follow includes the cancellation, and can be cancelled once it works.
		case r.GoesBack(), r.Status == tracking.Working && r.Wish == tracking.Cancel:
			cancelled = r.ID
			return nil, nil
		case r.Status == tracking.Working:
			cancelled = r.ID
			r.Wish, r.CancelledBy, r.Waiting = tracking.Cancel, opt.By, v.Run.Waiting
			r.SetNote(tracking.RunNote{Of: r.ID, By: opt.By, Cancel: true, Note: opt.Note})
			r.Add(v.Now, "", "run.cancelling", "cancelling"+decide.By(opt.By)+"; no further member is started")
			return &r, nil
		case r.Restart.InProgress(): // it has begun just now
			return nil, v.Restarting()
		case r.Status != tracking.None:
			r, removed = v.Tombstone(opt.By).Run, true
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

// unstageRetryWindow is for how long a DELETE of what is gone is taken for the
// repetition of one whose reply was lost: drpcli repeats for 20 s.
const unstageRetryWindow = time.Minute

// awaitCancelled waits until the awaitCancelled run is gone, or until this member is about
// to restart: then the caller must not hold it up.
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
