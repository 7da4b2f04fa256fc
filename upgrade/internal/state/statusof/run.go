package statusof

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Phase returns the phase that refines the status of r, such as "paused" or "cancelling".
func Phase(r *runstate.Run) string {
	cancelled := r.Wish == tracking.Cancel
	workingOrFailed := r.Status == tracking.Working || r.Status == tracking.Failed
	switch {
	case cancelled && workingOrFailed, r.GoesBack():
		return "cancelling"
	case r.Wish == tracking.Pause && r.Status == tracking.Working:
		return "paused"
	case slices.ContainsFunc(r.Turns, func(t tracking.Turn) bool { return t.To != "" }):
		return "handing-off"
	case r.Status == tracking.Staging && r.Phase == "":
		return "replicating"
	}
	return r.Phase
}

// Pause returns who paused r and when, or nil if r is not paused.
func Pause(r *runstate.Run) *api.StatusPaused {
	if !decide.Paused(r) {
		return nil
	}
	return &api.StatusPaused{By: r.PausedBy, Since: r.PausedAt}
}

// Run returns the section of the status that describes the run.
func Run(v *decide.View) *api.StatusRun {
	run := &v.Run
	status := &api.StatusRun{
		ID:         run.ID,
		Kind:       run.Kind,
		Plan:       run.Plan,
		From:       run.From,
		To:         v.RunVersion(),
		RetryOf:    NilIfEmpty(run.RetryOf),
		RollbackOf: NilIfEmpty(run.RollbackOf),

		// The release.
		Archive:     run.Archive.Digest,
		ArchiveSize: run.Archive.Size,
		SignedBy:    append([]string{}, run.Archive.SignedBy...),
		Unsigned:    run.Archive.Unsigned,
		Expires:     someTime(run.Archive.Expires),

		// The request.
		StartedBy:   run.By,
		Note:        run.Note(),
		Overrides:   append([]string{}, run.Overrides...),
		Forgotten:   append([]string{}, run.Forgotten...),
		AllowOutage: run.Rules.AllowOutage,
		RestoreData: run.Rules.RestoreData,

		// The progress.
		StartedAt:    someTime(run.Started),
		FinishedAt:   someTime(run.Ended),
		Reason:       NilIfEmpty(run.Reason),
		FailedMember: NilIfEmpty(run.FailedMember),
		Cut:          run.CutWork(),
		BackTo:       NilIfEmpty(v.PossibleRollback().To),
		NoRollback:   decide.RollbackBar(run),
	}
	if v.Committed() {
		status.CommittedAt = someTime(run.Committed)
		status.CommittedBy = run.CommittedBy
	}
	if run.GoesBack() {
		status.GoesBack = &api.StatusBack{Run: run.Back.Run, To: run.Back.To, By: run.Back.By}
	}

	switch {
	case run.Reason == reasons.Cancelled:
		status.Result = NilIfEmpty("cancelled")
	case decide.Succeeded(run):
		status.Result = NilIfEmpty("finished")
	case run.Status == tracking.Failed, run.Reason != "":
		status.Result = NilIfEmpty("failed")
		status.FailedCheck = NilIfEmpty(v.FailedCheck(run.FailedMember))
		status.Message = run.LastState
		status.FailedNextUpgrade = slices.Contains(v.Reports[run.FailedMember].FailedNextUpgrade, run.Archive.Version)
	}
	return status
}
