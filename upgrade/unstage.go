package upgrade

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
)

// Unstage cancels a run that works. Otherwise it removes what is staged or has ended: the
// archive, its unpacked files, and the record. It returns when that is done on this
// member. If the turn of this member can no longer be stopped, it returns when the
// cancellation is on record. Repeating it within a minute succeeds.
func (o *Orchestrator) Unstage(ctx context.Context, opt UnstageOptions) error {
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
			r.Add(v.Now, "", "run.cancelling", "cancelling"+decide.By(opt.By)+"; no member starts any more")
			return &r, nil
		case r.Status != tracking.None:
			r, removed = v.Tombstone(opt.By).Run, true
			return &r, nil
		case !r.Removed.IsZero() && v.Now.Sub(r.Removed) < removedRepeat:
			return nil, nil
		}
		return nil, nothingStaged("leave it so")
	})
	switch {
	case err != nil:
		return err
	case cancelled != "":
		return o.cancelled(ctx, cancelled)
	case !removed:
		return nil
	}
	select {
	case o.uploads <- struct{}{}:
		defer func() { <-o.uploads }()
		return o.sweepStore(ctx)
	case <-time.After(uploadPatience): // the upload sweeps
		return nil
	case <-ctx.Done():
		return record.Unavailable(context.Cause(ctx))
	}
}

// removedRepeat is for how long a DELETE of what is gone is taken for the
// repetition of one whose reply was lost: drpcli repeats for 20 s.
const removedRepeat = time.Minute

// cancelled waits until the cancelled run is gone, or until this member is about
// to restart: then the caller must not hold it up.
func (o *Orchestrator) cancelled(ctx context.Context, run string) error {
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

// sweepStore deletes every blob that the record does not name, and the programs that no
// rollback can go to any more.
func (o *Orchestrator) sweepStore(ctx context.Context) error {
	r, err := o.Record(ctx)
	if err != nil {
		return err
	}
	if err := o.arrange(ctx, r); err != nil {
		o.c.Logger.Warn("sort out the programs that are kept", "error", err)
	}
	if err := o.data.prune(r); err != nil {
		o.c.Logger.Warn("remove the copies of the data for programs that are not kept any more", "error", err)
	}
	keep, err := o.kept(ctx, r)
	if err != nil {
		return err
	}
	for info, err := range o.c.Archives.List(ctx) {
		if err != nil {
			return fmt.Errorf("upgrade: sweep the archive store: %w", err)
		}
		if keep != nil && !keep[info.Digest] {
			if err := o.c.Archives.Delete(ctx, info.Digest); err != nil {
				return fmt.Errorf("upgrade: sweep the archive store: %w", err)
			}
		}
	}
	o.remember(func(m *memory) { m.sweptFor = decide.SweepKey(r) })
	return nil
}

// kept returns the blobs that the record names; nil if that cannot be told now.
func (o *Orchestrator) kept(ctx context.Context, r tracking.Run) (map[archive.Digest]bool, error) {
	keep := map[archive.Digest]bool{}
	if r.Archive.Digest == "" {
		o.remember(func(m *memory) { m.verified = archive.Verified{} })
		return keep, nil
	}
	keep[archive.Digest(r.Archive.Digest)] = true
	var rel archive.Verified
	o.remember(func(m *memory) { rel = m.verified })
	if rel.IsZero() || string(rel.Release().Sums) != r.Archive.Sums {
		var err error
		rel, _, err = o.diskFor(r).verify(ctx, archive.Digest(r.Archive.Digest))
		switch ended := r.Status == tracking.Finished || r.Status == tracking.Failed; {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case err != nil && ended: // nothing will be installed from it any more
			return keep, nil
		case err != nil:
			return nil, nil
		}
	}
	for _, d := range rel.Release().Blobs() {
		keep[d] = true
	}
	return keep, nil
}

// sweepIdle sweeps the store unless an upload is under way, which does so itself.
func (o *Orchestrator) sweepIdle(ctx context.Context) error {
	select {
	case o.uploads <- struct{}{}:
		defer func() { <-o.uploads }()
		return o.sweepStore(ctx)
	default:
		return nil // the upload sweeps
	}
}
