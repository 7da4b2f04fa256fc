package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// rollbackNow records that the upgrade in progress is cancelled and that a rollback follows, and returns the ID that
// the rollback will have. It does not wait, because the coordinator performs both. If there is no upgrade to cancel, it
// returns "" and no error, and the caller starts an ordinary rollback.
func (o *Orchestrator) rollbackNow(ctx context.Context, opt RollbackOptions) (string, error) {
	if err := validateOptions(opt.Skip, opt.Rollout); err != nil {
		return "", err
	}
	if err := o.life.AwaitRunning(); err != nil {
		return "", err
	}

	newID := runID()
	var resultID string // stays "" if the caller has to start an ordinary rollback
	err := o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		resultID = ""
		run := &v.Run
		if run.Status != tracking.Working {
			o.askVersions(ctx, &v) // members write no reports while nothing is staged
		}

		// A repeated request changes nothing.
		if run.GoesBack() {
			resultID = run.Back.Run
			return nil, requireTarget(opt.To, run.Back.To)
		}

		// There is nothing to cancel if the run is itself a rollback, or has not started.
		notStarted := run.Status == tracking.Staging || run.Status == tracking.Staged
		if run.Kind == tracking.KindRollback || notStarted {
			return nil, nil
		}

		inProgress := run.Status == tracking.Working || run.Wish == tracking.Cancel
		if !inProgress {
			// The upgrade may have been cancelled or rolled back while this request was on its way. An ordinary rollback
			// would then undo an earlier upgrade, so return the ID of the ended run instead.
			if alreadyUndone(&v, opt.To) {
				resultID = run.ID
			}
			return nil, nil
		}

		next, err := o.queueRollback(ctx, &v, newID, opt)
		if err != nil {
			return nil, err
		}
		resultID = newID
		return next, nil
	})
	if err != nil && resultID == newID { // the queued rollback was not written
		return "", err
	}
	return resultID, err
}

// alreadyUndone reports whether the ended upgrade in v has left no member on its version, so that a rollback to wanted
// has nothing to do. wanted is "" if the operator has named no version.
func alreadyUndone(v *decide.View, wanted string) bool {
	run := &v.Run
	if run.Started.IsZero() || run.From == run.Archive.Version {
		return false
	}
	if v.Fleet && run.Status == tracking.Finished {
		return false
	}
	if wanted != "" && wanted != v.Local.Version {
		return false
	}
	return !v.AnyRuns(run.Archive.Version)
}

// queueRollback returns the upgrade in v as cancelled, with a rollback that follows under the given ID. It returns a
// refusal if a member could not roll back.
func (o *Orchestrator) queueRollback(ctx context.Context, v *decide.View, id string,
	opt RollbackOptions) (*tracking.Run, error) {
	// The rollback inherits the upgrade's exclusions, waves and permission for an outage.
	upgrade := &v.Run
	allowOutage := opt.AllowOutage || upgrade.Rules.AllowOutage
	request := decide.Launch{
		StartOptions: StartOptions{By: opt.By, Skip: opt.Skip, AllowOutage: allowOutage},
		Forget:       decide.Union(upgrade.Forgotten, opt.Forget),
	}
	plan := o.plan(v, archive.Release{}, rollout.Resolve(opt.Rollout, upgrade.Rules.Rollout))
	request.ApplyTo(&plan)

	next, err := v.QueueRollback(tracking.Back{
		Run:       id,
		By:        request.By,
		Plan:      plan.ID,
		Rules:     plan.Rules,
		Forgotten: plan.Forgotten,
		Overrides: request.Skip,
	})
	if err != nil {
		return nil, err
	}
	if err := requireTarget(opt.To, next.Back.To); err != nil {
		return nil, err
	}
	if err := o.peers.CheckRollbackNow(ctx, v, next.Back, opt.Forget); err != nil {
		return nil, err
	}

	// An earlier cancellation keeps its own note.
	if upgrade.Wish != tracking.Cancel {
		next.SetNote(tracking.RunNote{Of: upgrade.ID, By: opt.By, Cancel: true, Note: opt.Note})
	}
	next.SetNote(tracking.RunNote{Of: id, By: opt.By, Note: opt.Note})
	return &next, nil
}
