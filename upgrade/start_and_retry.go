package upgrade

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Start begins the upgrade to the staged archive and returns the run's ID. The upgrade continues in the background;
// follow it with [Orchestrator.Status].
//
// Start first checks this member, and briefly runs the new binary to query its version. If a check fails or another
// member does not respond, Start changes nothing and returns a [*Refusal]. The other members run their checks before
// any member is changed, and a failure there fails the run.
//
// If the run is already in progress or has finished, Start returns its ID again, so a caller can retry after a lost
// response. opt.Forget excludes permanently removed members, even from a run in progress.
func (o *Orchestrator) Start(ctx context.Context, opt StartOptions) (string, error) {
	request := decide.Launch{StartOptions: opt, Forget: opt.Forget}
	return o.launch(ctx, request, nil, func(v decide.View) (done bool, err error) {
		return o.admitStart(ctx, v, opt)
	})
}

// admitStart refuses a start unless an archive is staged in v. It reports done if the upgrade has already been started.
func (o *Orchestrator) admitStart(ctx context.Context, v decide.View, opt StartOptions) (done bool, err error) {
	run := &v.Run
	isRollback := run.Kind == tracking.KindRollback

	switch run.Status {
	case tracking.None:
		return false, nothingStaged("stage an archive first")

	case tracking.Staging:
		return false, &Refusal{Kind: Conflict, Reason: reasons.StillStaging,
			Message: "the archive is still being staged", Remedy: "wait until the status is staged"}

	case tracking.Working:
		if isRollback { // an upgrade has to wait until the rollback has ended
			return false, &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
				Message: fmt.Sprintf("run %s is rolling back to %s", run.ID, run.Archive.Version),
				Remedy:  "wait until it has ended, or cancel it"}
		}

		// The upgrade is in progress, so this request is a repetition. It must not change the waves.
		if err := requireSameRollout(run, opt.Rollout); err != nil {
			return false, err
		}
		if len(opt.Forget) > 0 { // a repeated request may exclude more members
			exclusions := api.RetryOptions{By: opt.By, Forget: opt.Forget, AllowOutage: opt.AllowOutage}
			return true, o.exclude(ctx, v, exclusions)
		}
		return true, nil

	case tracking.Finished:
		if isRollback { // a finished rollback leaves no upgrade to start
			return false, nothingStaged("stage an archive first")
		}
		return true, nil // the upgrade has finished, so this request is a repetition

	case tracking.Failed:
		return false, &Refusal{Kind: Conflict, Reason: reasons.RunFailed,
			Message: fmt.Sprintf("run %s has %s", run.ID, run.FinalState),
			Remedy:  "fix the cause, then retry; or unstage and stage again"}
	}
	return false, nil // the archive is staged, so the upgrade may start
}

// Retry repeats a failed upgrade or rollback as a new run, and returns its ID. Members that already run the target
// version are skipped, and the others are checked again first. Retry is refused for the same reasons as
// [Orchestrator.Start], and if a check fails on any member; the failed run then stays as it is. If the retry is already
// in progress or has finished, its ID is returned again.
//
// With opt.Forget, Retry may also be called during a run, which then stops waiting for those members. If one of them
// died during its turn, the run ends; call Retry again to continue without it.
func (o *Orchestrator) Retry(ctx context.Context, opt api.RetryOptions) (string, error) {
	request := decide.Launch{
		StartOptions: StartOptions{By: opt.By, Note: opt.Note, Skip: opt.Skip, AllowOutage: opt.AllowOutage},
		Forget:       opt.Forget,
		Retry:        true,
	}

	return o.launch(ctx, request, nil, func(v decide.View) (done bool, err error) {
		workingOrFinished := v.Run.Status == tracking.Working || v.Run.Status == tracking.Finished
		switch {
		case v.Run.Status == tracking.Working && len(opt.Forget) > 0: // the run continues, so no new one starts
			return true, o.exclude(ctx, v, opt)
		case v.Run.RetryOf != "" && workingOrFinished: // a repeated request
			return true, nil
		case v.Run.Status == tracking.None:
			return false, nothingStaged("stage an archive first")
		case v.Run.Status != tracking.Failed:
			return false, &Refusal{Kind: Conflict, Reason: reasons.NotFailed,
				Message: fmt.Sprintf("run %s is %s; only a failed run can be retried", v.Run.ID, v.Run.Status),
				Remedy:  "look at its status"}
		}
		return false, nil // the run has failed, so launch starts the retry
	})
}
