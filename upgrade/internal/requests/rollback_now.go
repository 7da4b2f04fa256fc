package requests

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// rollbackNow records that the upgrade in progress is cancelled and that a rollback follows, and returns the ID that
// the rollback will have. It does not wait, because the coordinator performs both. If there is no upgrade to cancel, it
// returns "" and no error, and the caller starts an ordinary rollback.
func (h *Handler) rollbackNow(ctx context.Context, opt api.RollbackOptions, dry *rehearsal) (string, error) {
	if err := validateOptions(opt.Skip, opt.Rollout); err != nil {
		return "", err
	}
	if err := h.Life.AwaitRunning(); err != nil {
		return "", err
	}

	newID := NewRunID()
	var resultID string // of the last attempt
	err := h.updateOrRehearse(ctx, dry, func(v decide.View) (next *runstate.Run, err error) {
		next, resultID, err = h.attemptRollbackNow(ctx, &v, newID, opt)
		if next != nil {
			v.Run = *next // its queued rollback determines the target
			dry.note(api.RollbackQueued, &v, &next.Back.Rules, next.Back.Forgotten)
		}
		return next, err
	})
	if err != nil && resultID == newID { // the queued rollback was not written
		return "", err
	}
	return resultID, err
}

// attemptRollbackNow handles a request to cancel the upgrade in v and roll back. It returns the run to write, if any,
// and the run ID for the operator. That ID is "" if an ordinary rollback has to start instead.
func (h *Handler) attemptRollbackNow(ctx context.Context, v *decide.View, newID string,
	opt api.RollbackOptions) (next *runstate.Run, id string, err error) {
	run := &v.Run
	if run.Status != tracking.Working {
		h.askVersions(ctx, v) // members write no reports while nothing is staged
	}

	notStarted := run.Status == tracking.Staging || run.Status == tracking.Staged
	switch {
	case run.GoesBack():
		// A rollback is queued already, so a repeated request only gets its ID.
		return nil, run.Back.Run, requireTarget(opt.To, run.Back.To)

	case run.Kind == tracking.KindRollback || notStarted:
		// There is no upgrade to cancel.
		return nil, "", nil

	case run.Status == tracking.Working || run.Wish == tracking.Cancel:
		// The upgrade is in progress or is still being cancelled, so the rollback has to wait for its end.
		next, err = h.queueRollback(ctx, v, newID, opt)
		if err != nil {
			return nil, "", err
		}
		return next, newID, nil

	case alreadyUndone(v, opt.To):
		// The upgrade may have been cancelled or rolled back while this request was on its way. An ordinary rollback
		// would then undo an earlier upgrade, so return the ID of the ended run instead.
		return nil, run.ID, nil
	}
	return nil, "", nil // the upgrade has ended, and an ordinary rollback undoes it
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
func (h *Handler) queueRollback(ctx context.Context, v *decide.View, id string,
	opt api.RollbackOptions) (*runstate.Run, error) {
	// The rollback inherits the upgrade's exclusions, waves and permission for an outage.
	upgrade := &v.Run
	allowOutage := opt.AllowOutage || upgrade.Rules.AllowOutage
	request := decide.Launch{
		StartOptions: api.StartOptions{By: opt.By, Skip: opt.Skip, AllowOutage: allowOutage},
		Forget:       v.WithOlderLibraries(decide.Union(upgrade.Forgotten, opt.Forget)),
	}
	plan := h.plan(v, archive.Release{}, rollout.Resolve(opt.Rollout, upgrade.Rules.Rollout))
	request.ApplyTo(&plan)

	next, err := v.QueueRollback(runstate.Back{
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
	if err := v.CheckQueuedRollback(next.Back.To, opt.Forget); err != nil {
		return nil, err
	}

	// The rollback would fail only after the cancellation, and leave this member on the new version.
	if v.Local.Version != next.Back.To && !slices.Contains(request.Forget, h.Self) {
		if refusal := h.Checker.CheckVouched(ctx, v, next.Back.To, opt.Skip); refusal != nil {
			return nil, refusal
		}
	}

	// The operator's note explains the cancellation of the upgrade, unless an earlier request has cancelled it.
	if upgrade.Wish != tracking.Cancel {
		next.SetNote(runstate.RunNote{Of: upgrade.ID, By: opt.By, Cancel: true, Note: opt.Note})
	}

	// The same note always explains the rollback.
	next.SetNote(runstate.RunNote{Of: id, By: opt.By, Note: opt.Note})
	return &next, nil
}
