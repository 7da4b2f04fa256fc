package upgrade

import (
	"cmp"
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// rollbackNow records that the upgrade in progress is cancelled and that a rollback follows, and returns the ID that
// the rollback will have. It does not wait, because the coordinator performs both. If there is no upgrade to cancel, it
// returns "" and no error, and the caller starts an ordinary rollback.
func (o *Orchestrator) rollbackNow(ctx context.Context, opt RollbackOptions) (run string, err error) {
	if err := cmp.Or(precheck.ValidateSkip(opt.Skip), rollout.Validate(opt.Rollout)); err != nil {
		return "", err
	}
	if err := o.life.AwaitRunning(); err != nil {
		return "", err
	}
	id := runID()
	err = o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		r := v.Run
		if r.Status != tracking.Working {
			o.askVersions(ctx, &v) // members write no reports while nothing is staged
		}
		run = ""
		switch {
		case r.GoesBack():
			run = r.Back.Run
			return nil, requireTarget(opt.To, r.Back.To)
		case r.Kind == tracking.KindRollback, r.Status == tracking.Staging, r.Status == tracking.Staged:
			return nil, nil
		case r.Status == tracking.Working, r.Wish == tracking.Cancel:
		case !r.Started.IsZero() && r.From != r.Archive.Version && !v.AnyRuns(r.Archive.Version) &&
			(opt.To == "" || opt.To == v.Local.Version) && !(v.Fleet && r.Status == tracking.Finished):
			// The upgrade was cancelled or rolled back while this request was on its way. An
			// ordinary rollback would now undo the upgrade before it.
			run = r.ID
			return nil, nil
		default:
			return nil, nil
		}
		l := decide.Launch{
			StartOptions: StartOptions{By: opt.By, Skip: opt.Skip, AllowOutage: opt.AllowOutage || r.Rules.AllowOutage},
			Forget:       decide.Union(r.Forgotten, opt.Forget),
		}
		plan := o.plan(&v, archive.Release{}, rollout.Resolve(opt.Rollout, r.Rules.Rollout))
		l.ApplyTo(&plan)
		next, err := v.QueueRollback(tracking.Back{
			Run: id, By: l.By, Plan: plan.ID, Rules: plan.Rules, Forgotten: plan.Forgotten, Overrides: l.Skip,
		})
		if err != nil {
			return nil, err
		}
		if err := requireTarget(opt.To, next.Back.To); err != nil {
			return nil, err
		}
		if err := o.peers.CheckRollbackNow(ctx, &v, next.Back, opt.Forget); err != nil {
			return nil, err
		}
		if r.Wish != tracking.Cancel {
			next.SetNote(tracking.RunNote{Of: r.ID, By: opt.By, Cancel: true, Note: opt.Note})
		}
		next.SetNote(tracking.RunNote{Of: id, By: opt.By, Note: opt.Note})
		run = id
		return &next, nil
	})
	if err != nil && run == id { // it was not written
		run = ""
	}
	return run, err
}
