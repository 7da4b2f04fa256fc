package requests

import (
	"cmp"
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// Start begins the upgrade to the staged archive, and returns the run's ID.
func (h *Handler) Start(ctx context.Context, opt api.StartOptions) (string, error) {
	request := decide.Launch{StartOptions: opt, Forget: opt.Forget}
	return h.launch(ctx, request, nil, func(v decide.View) (done bool, err error) {
		return h.admitStart(ctx, v, opt)
	})
}

// admitStart refuses a start unless an archive is staged in v. It reports done if the upgrade has already been started.
func (h *Handler) admitStart(ctx context.Context, v decide.View, opt api.StartOptions) (done bool, err error) {
	run := &v.Run
	isRollback := run.Kind == tracking.KindRollback

	switch run.Status {
	case tracking.None:
		return false, nothingStaged("stage an archive first")

	case tracking.Staging:
		return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.StillStaging,
			Message: "the archive is still being staged", Remedy: "wait until the status is staged"}

	case tracking.Working:
		if isRollback { // an upgrade has to wait until the rollback has ended
			return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
				Message: fmt.Sprintf("run %s is rolling back to %s", run.ID, run.Archive.Version),
				Remedy:  "wait until it has ended, or cancel it"}
		}

		// The upgrade is in progress, so this request is a repetition. It must not change the waves.
		if err := requireSameRollout(run, opt.Rollout); err != nil {
			return false, err
		}
		if len(opt.Forget) > 0 { // a repeated request may exclude more members
			exclusions := api.RetryOptions{By: opt.By, Forget: opt.Forget, AllowOutage: opt.AllowOutage}
			return true, h.exclude(ctx, v, exclusions)
		}
		return true, nil

	case tracking.Finished:
		if isRollback { // a finished rollback leaves no upgrade to start
			return false, nothingStaged("stage an archive first")
		}
		return true, nil // the upgrade has finished, so this request is a repetition

	case tracking.Failed:
		return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.RunFailed,
			Message: fmt.Sprintf("run %s has %s", run.ID, run.FinalState),
			Remedy:  "fix the cause, then retry; or unstage and stage again"}
	}
	return false, nil // the archive is staged, so the upgrade may start
}

// Retry repeats a failed run as a new one, and returns its ID.
func (h *Handler) Retry(ctx context.Context, opt api.RetryOptions) (string, error) {
	request := decide.Launch{
		StartOptions: api.StartOptions{By: opt.By, Note: opt.Note, Skip: opt.Skip, AllowOutage: opt.AllowOutage},
		Forget:       opt.Forget,
		Retry:        true,
	}

	return h.launch(ctx, request, nil, func(v decide.View) (done bool, err error) {
		workingOrFinished := v.Run.Status == tracking.Working || v.Run.Status == tracking.Finished
		switch {
		case v.Run.Status == tracking.Working && len(opt.Forget) > 0: // the run continues, so no new one starts
			return true, h.exclude(ctx, v, opt)
		case v.Run.RetryOf != "" && workingOrFinished: // a repeated request
			return true, nil
		case v.Run.Status == tracking.None:
			return false, nothingStaged("stage an archive first")
		case v.Run.Status != tracking.Failed:
			return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.NotFailed,
				Message: fmt.Sprintf("run %s is %s; only a failed run can be retried", v.Run.ID, v.Run.Status),
				Remedy:  "look at its status"}
		}
		return false, nil // the run has failed, so launch starts the retry
	})
}

// requireSameRollout refuses a repeated request for the run r if it asks for different waves or limits than r has.
func requireSameRollout(r *runstate.Run, asked tracking.Rollout) error {
	current := r.Rules.Rollout
	if rollout.Resolve(asked, current) == current {
		return nil
	}

	described := cmp.Or(rollout.Flags(current), "one member at a time")
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
		Message: fmt.Sprintf("run %s is already running, with %s", r.ID, described),
		Remedy:  "let it continue unchanged; or cancel it, and start again with " + rollout.Flags(asked)}
}
