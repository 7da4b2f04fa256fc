package upgrade

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Start begins the run of what is staged, and returns its ID. The run then works in the
// background.
//
// Before that Start checks this member, and starts the new program once to ask for its
// version. If a check fails, or another member does not answer, the error is a *Refusal,
// and nothing is changed. The other members check themselves before the first one is
// changed; if one of them finds something wrong, the run fails.
//
// If the run already works or has finished, Start returns its ID again: a reply may have
// been lost. Members that are gone for good can be given up by name, also while the run
// works.
func (o *Orchestrator) Start(ctx context.Context, opt StartOptions) (string, error) {
	return o.launch(ctx, decide.Launch{StartOptions: opt, Forget: opt.Forget}, func(v decide.View) (done bool, err error) {
		back := v.Run.Kind == tracking.KindRollback
		switch v.Run.Status {
		case tracking.Working:
			if back {
				return false, &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
					Message: fmt.Sprintf("run %s is rolling back to %s", v.Run.ID, v.Run.Archive.Version),
					Remedy:  "wait until it has ended, or cancel it"}
			}
			if err := requireSameRollout(v.Run, opt.Rollout); err != nil {
				return false, err
			}
			if len(opt.Forget) > 0 {
				return true, o.exclude(ctx, v, RetryOptions{By: opt.By, Forget: opt.Forget, AllowOutage: opt.AllowOutage})
			}
			return true, nil
		case tracking.Finished:
			if !back {
				return true, nil
			}
			return false, nothingStaged("stage an archive first")
		case tracking.None:
			return false, nothingStaged("stage an archive first")
		case tracking.Staging:
			return false, &Refusal{Kind: Conflict, Reason: reasons.StillStaging,
				Message: "the archive is still being staged", Remedy: "wait until the status is staged"}
		case tracking.Failed:
			return false, &Refusal{Kind: Conflict, Reason: reasons.RunFailed,
				Message: fmt.Sprintf("run %s has %s", v.Run.ID, v.Run.FinalState),
				Remedy:  "fix the cause, then retry; or unstage and stage again"}
		}
		return false, nil
	})
}

// Retry goes on after a run that failed, and returns the ID of a new run. That has the
// same archive, or is the same rollback. Members that already run the target are passed
// over; all others are checked again first. It is refused like Start. If that run already
// works or has finished, Retry returns its ID again.
//
// With Forget it can also be called while a run works: the run then does not wait for
// these members any more. If one of them has died in its turn, the run ends. Call Retry
// again then, without that member.
func (o *Orchestrator) Retry(ctx context.Context, opt RetryOptions) (string, error) {
	l := decide.Launch{Forget: opt.Forget, Again: true}
	l.StartOptions = StartOptions{By: opt.By, Note: opt.Note, Skip: opt.Skip, AllowOutage: opt.AllowOutage}
	return o.launch(ctx, l, func(v decide.View) (done bool, err error) {
		switch {
		case v.Run.Status == tracking.Working && len(opt.Forget) > 0:
			return true, o.exclude(ctx, v, opt)
		case v.Run.RetryOf != "" && (v.Run.Status == tracking.Working || v.Run.Status == tracking.Finished):
			return true, nil
		case v.Run.Status == tracking.None:
			return false, nothingStaged("stage an archive first")
		case v.Run.Status != tracking.Failed:
			return false, &Refusal{Kind: Conflict, Reason: reasons.NotFailed,
				Message: fmt.Sprintf("run %s is %s; only a failed run can be retried", v.Run.ID, v.Run.Status),
				Remedy:  "look at its status"}
		}
		return false, nil
	})
}
