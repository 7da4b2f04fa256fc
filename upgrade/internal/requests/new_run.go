package requests

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// planNewRun returns the plan for run, with all options of request and their defaults. It also sets run.Fetch. It
// refuses a plan that differs from the one that the operator has reviewed, or that exceeds MaxDown.
func (h *Handler) planNewRun(v *decide.View, run *runstate.Run, release archive.Verified,
	request *decide.Launch) (runstate.Plan, error) {
	// A retry defaults to the waves of the run that it repeats.
	defaults := h.Rollout
	if run.RetryOf != "" {
		defaults = v.Run.Rules.Rollout
	}

	// An upgrade fetches its archive by wave if it was staged that way.
	defaults.FetchByWave = v.FetchesByWave() && run.Kind != tracking.KindRollback
	if defaults.FetchByWave {
		run.Fetch = runstate.Fetch{Of: run.ID}
	}

	plan := h.plan(v, release.Release(), rollout.Resolve(request.Rollout, defaults))
	if request.Plan != "" && request.Plan != plan.ID {
		return plan, &api.Refusal{Kind: api.NotReady, Reason: reasons.PlanChanged,
			Message: fmt.Sprintf("plan %s is out of date; the current plan is %s", request.Plan, plan.ID),
			Remedy:  "review the current plan and start that one"}
	}
	if err := v.Rules().WithinMaxDown(plan.Rules.Rollout, request.By); err != nil {
		return plan, err
	}

	// Add the request's other options, with their defaults.
	h.completeRequest(request, &v.Run.Rules, run.Kind)
	request.ApplyTo(&plan)
	return plan, nil
}

// markStarted puts run into the Working state, and records who has started it and how. probedVersion is the version
// that this member's checks have found.
func markStarted(v *decide.View, run *runstate.Run, request *decide.Launch, plan *runstate.Plan, probedVersion string) {
	run.SetNote(runstate.RunNote{Of: run.ID, By: request.By, Note: noteForStart(run, request)})

	run.Status = tracking.Working
	run.Started = v.Now
	run.By = request.By
	run.Overrides = request.Skip
	run.Plan = plan.ID
	run.Forgotten = plan.Forgotten
	v.CarryReservation(run)
	run.Superseded = ""

	// Prefer the binary's own spelling of its version.
	if run.Archive.Version == "" || version.Same(run.Archive.Version, probedVersion) {
		run.Archive.Version = probedVersion
	}

	run.Add(v.Now, "", "run.started", decide.StartLine(run))
	for _, text := range v.Staying(run) {
		run.Add(v.Now, "", "run.note", text)
	}
}

// noteForStart returns the note of the request that starts run. The operator who staged the archive need not repeat the
// reason.
func noteForStart(run *runstate.Run, request *decide.Launch) tracking.Note {
	note := request.Note
	stagedNote := run.Note()
	sameOperator := run.By == request.By && stagedNote.LocalUser == note.LocalUser
	if sameOperator && note.Reason == "" {
		note.Reason = stagedNote.Reason
	}
	return note
}

// newRun returns the initial value of the requested upgrade, retry or rollback, and the verified release to install. A
// rollback has no release.
func (h *Handler) newRun(ctx context.Context, v *decide.View,
	request decide.Launch) (runstate.Run, archive.Verified, error) {
	run := h.draftRequestedRun(v, request)

	if run.Kind == tracking.KindRollback {
		var err error
		if v.Run.Status == tracking.None {
			// No upload has checked that all members respond and can read the record, so check that now.
			const noSpaceNeeded = 0
			err = h.Peers.RequireAnswer(ctx, v.Without(request.Forget), noSpaceNeeded)
		}
		return run, archive.Verified{}, err
	}

	// This is an upgrade, so its release must be valid and trusted. A failure is returned at the end.
	release, releaseErr := h.Staging.Release(ctx, &v.Run)
	if releaseErr == nil {
		releaseErr = h.Trust.Admit(&v.Run, release)
	}

	run.From = v.UpgradeFrom(run.Archive.Version)
	if !request.Retry { // a retry keeps the versions that the first attempt has noted
		run.Ran = v.Rules().RanAtStart()
		h.noteLastGood(ctx, *v, &run)
	}
	return run, release, releaseErr
}

// draftRequestedRun returns the run that request asks for, with its ID, kind and target: a retry of the failed run in
// v, a new rollback, or the staged upgrade.
func (h *Handler) draftRequestedRun(v *decide.View, request decide.Launch) runstate.Run {
	old := &v.Run

	// Requesting a failed rollback again, with the same target, counts as a retry.
	continuesRollback := request.Rollback && v.ResumesRollback() && v.RollbackPlan().To == old.Archive.Version

	var run runstate.Run
	switch {
	case request.Retry || continuesRollback:
		// Keep the target and the origin of the failed run.
		run = runstate.Run{
			RetryOf:    old.ID,
			Origin:     old.Chain(),
			RollbackOf: old.RollbackOf,
			Kind:       old.Kind,
			Archive:    old.Archive,
			Staged:     old.Staged,
			From:       old.From,
		}
	case request.Rollback:
		run = h.newRollbackRun(v)
	default:
		run = v.Draft() // the staged run, with its ID
	}

	// A retry or rollback has no ID yet. As a new run, it takes over the fields that outlive any one run.
	if run.ID == "" {
		run.ID = NewRunID()
		run.Takeover = old.Takeover
		run.Leader = old.Leader
		run.Boot = old.Boot
		run.Rev = old.Rev
		run.Extra = old.Extra
		run.Ran = old.Ran
		run.Rejected = v.Rejected()
		run.Fleet = old.Fleet
	}
	return run
}

// NewRunID returns a new random ID for a run or a rolling restart.
func NewRunID() string {
	var random [8]byte
	rand.Read(random[:])
	return decide.RunID(random)
}

// noteLastGood keeps the last good release if the upgrade r replaces one under an alarm. The members are asked, because
// the record lacks the alarms of a bake time.
func (h *Handler) noteLastGood(ctx context.Context, v decide.View, r *runstate.Run) {
	if len(r.Ran) < 2 {
		return
	}
	v.Reports = maps.Clone(v.Reports) // the answers must not change the plan
	decide.KeepLastGood(r, h.alarms(&v, h.askVersions(ctx, &v)))
}
