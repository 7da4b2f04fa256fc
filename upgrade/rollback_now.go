package upgrade

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
)

// rollbackNow puts on record that the upgrade which works is cancelled and that all
// members go back then, and returns the id that the rollback will have. It waits for
// nothing: whoever coordinates does both. It is not done where no upgrade works, which
// is for an ordinary rollback.
func (o *Orchestrator) rollbackNow(ctx context.Context, opt RollbackOptions) (run string, done bool, err error) {
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return "", false, err
	}
	if err := o.inRun(); err != nil {
		return "", false, err
	}
	id := runID()
	for {
		v, err := o.observe(ctx)
		if err != nil {
			return "", false, unavailable(err)
		}
		r := v.Run
		if r.Status != tracking.Working {
			o.askOthers(ctx, v) // nothing is written while nothing is staged
		}
		switch {
		case r.GoesBack():
			return r.Back.Run, true, otherTarget(opt.To, r.Back.To)
		case r.Kind == tracking.KindRollback, r.Status == tracking.Staging, r.Status == tracking.Staged:
			return "", false, nil
		case r.Status == tracking.Working, r.Wish == tracking.Cancel:
		case !r.Started.IsZero() && r.From != r.Archive.Version && !v.AnyRuns(r.Archive.Version) &&
			(opt.To == "" || opt.To == v.Local.Version):
			// It was cancelled, or put back, while the wish was on its way. An ordinary
			// rollback would take back what ran before it.
			return r.ID, true, nil
		default:
			return "", false, nil
		}
		l := decide.Launch{
			StartOptions: StartOptions{By: opt.By, Skip: opt.Skip, AllowOutage: opt.AllowOutage || r.Rules.AllowOutage},
			Forget:       union(r.Forgotten, opt.Forget),
		}
		plan := o.plan(v, archive.Release{})
		l.Decide(&plan)
		next, err := v.WantBack(tracking.Back{
			Run: id, By: l.By, Plan: plan.ID, Rules: plan.Rules, Forgotten: plan.Forgotten, Overrides: l.Skip,
		})
		if err != nil {
			return "", false, err
		}
		if err := otherTarget(opt.To, next.Back.To); err != nil {
			return "", false, err
		}
		if err := o.checkRollbackNow(ctx, v, next.Back, opt.Forget); err != nil {
			return "", false, err
		}
		switch err := o.swapRun(ctx, v, next); {
		case errors.Is(err, tracking.ErrConflict):
			continue
		case err != nil:
			return "", false, unavailable(err)
		}
		return id, true, nil
	}
}
