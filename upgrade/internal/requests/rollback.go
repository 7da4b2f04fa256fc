package requests

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Rollback starts a run that returns all members to the previous version, and returns its ID.
func (h *Handler) Rollback(ctx context.Context, opt api.RollbackOptions) (string, error) {
	return h.rollback(ctx, opt, nil)
}

// rollback implements Rollback and, if dry is not nil, PlanRollback.
func (h *Handler) rollback(ctx context.Context, opt api.RollbackOptions, dry *rehearsal) (string, error) {
	if opt.Now && opt.RestoreData {
		return "", &api.Refusal{Kind: api.Invalid, Reason: reasons.BadRequest,
			Message: "data cannot be restored while an upgrade is running: it is not known yet which copy to use",
			Remedy:  "cancel the upgrade, and roll back with the data once it has ended"}
	}
	if stall, _ := h.Life.Stalled(); stall != nil && h.Fleet == nil { // a fleet continues without this member
		return "", stall
	}

	// First end the run that is in the way, if the options ask for that.
	if err := h.endHeldRollback(ctx, opt, dry); err != nil {
		return "", err
	}
	if opt.Now {
		// An empty ID without an error means that there is no upgrade to cancel, so an ordinary rollback follows.
		if id, err := h.rollbackNow(ctx, opt, dry); id != "" || err != nil {
			return id, err
		}
	}

	request := decide.Launch{
		StartOptions: api.StartOptions{
			By:          opt.By,
			Note:        opt.Note,
			Skip:        opt.Skip,
			AllowOutage: opt.AllowOutage,
			Rollout:     opt.Rollout,
		},
		Forget:      opt.Forget,
		Rollback:    true,
		To:          opt.To,
		RestoreData: opt.RestoreData,
	}
	return h.launch(ctx, request, dry, func(v decide.View) (done bool, err error) {
		return h.admitRollback(ctx, &v, opt)
	})
}

// admitRollback refuses a rollback that cannot begin in the state v. It reports done if the recorded run already is the
// requested rollback.
func (h *Handler) admitRollback(ctx context.Context, v *decide.View,
	opt api.RollbackOptions) (done bool, err error) {
	run := &v.Run
	if repeatsRollback(run, opt.To) {
		return h.admitRepeatedRollback(ctx, v, opt)
	}

	if run.Status == tracking.Working { // an upgrade, since any request repeats a rollback in progress
		return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
			Message: fmt.Sprintf("run %s is installing %s", run.ID, decide.Title(run.Archive)),
			Remedy:  "use rollback --now (\"now\": true), which cancels it first; or wait until it has ended"}
	}
	if v.Committed() {
		return false, refuseRollbackAfterCommit(run)
	}
	return false, h.checkRollbackTarget(ctx, v, opt.To)
}

// repeatsRollback reports whether a request to roll back repeats run: a rollback that is in progress, or has finished
// with the version wanted. wanted is "" if the operator has named no version.
func repeatsRollback(run *runstate.Run, wanted string) bool {
	if run.Kind != tracking.KindRollback {
		return false
	}
	if run.Status == tracking.Working {
		return true
	}
	return run.Status == tracking.Finished && (wanted == "" || wanted == run.Archive.Version)
}

// admitRepeatedRollback decides on a request that repeats the rollback in v, which is in progress or has finished. An
// error refuses the request. Without an error, done means that no new run is needed.
func (h *Handler) admitRepeatedRollback(ctx context.Context, v *decide.View,
	opt api.RollbackOptions) (done bool, err error) {
	run := &v.Run

	// A repetition cannot add the restoring of data to the recorded rollback.
	if opt.RestoreData && !run.Rules.RestoreData {
		return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.RolledBack,
			Message: fmt.Sprintf("the rollback %s was started without the copy of the data", run.ID),
			Remedy: "to restore a copy after it, " +
				"run this command on the machine of each member: put-back --restore-data"}
	}

	// A rollback in progress satisfies the request, provided that the target and the waves are the same.
	if run.Status == tracking.Working {
		if err := requireTarget(opt.To, v.RollbackPlan().To); err != nil {
			return true, err
		}
		return true, requireSameRollout(run, opt.Rollout)
	}

	// Here the rollback has finished. After a commit, no further rollback is allowed.
	if v.Committed() {
		return false, refuseRollbackAfterCommit(run)
	}

	// Nothing is left to do while all members still run the target.
	if v.AllOnTarget(opt.Forget) {
		return true, nil
	}

	// Some member runs another version by now, so the rollback runs again.
	return false, h.checkRollbackTarget(ctx, v, opt.To)
}

// refuseRollbackAfterCommit returns the refusal of a rollback because run is committed.
func refuseRollbackAfterCommit(run *runstate.Run) error {
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.Committed,
		Message: fmt.Sprintf("the upgrade was committed%s at %s; no member keeps the previous binary",
			decide.By(run.CommittedBy), run.Committed.Format(time.RFC3339)),
		Remedy: "build the older code as a newer release, and install that"}
}

// endHeldRollback cancels a rollback that an alarm has paused, if opt.To names the version that this rollback was
// leaving.
func (h *Handler) endHeldRollback(ctx context.Context, opt api.RollbackOptions, dry *rehearsal) error {
	if opt.To == "" {
		return nil
	}

	// An invalid request must not cancel anything.
	if err := validateOptions(opt.Skip, opt.Rollout); err != nil {
		return err
	}

	return h.updateOrRehearse(ctx, dry, func(v decide.View) (*runstate.Run, error) {
		// If the recorded run goes from a version to the same one, naming that version repeats the run.
		reverses := opt.To == v.Run.From && opt.To != v.Run.Archive.Version
		if !v.HeldRollback() || !reverses {
			return nil, nil
		}

		// End the pause, and end the run as cancelled.
		run := v.Draft()
		run.Wish = tracking.Go
		run.CancelledBy = opt.By
		step := v.FailRun(run, "", reasons.Cancelled, "cancelled"+decide.By(opt.By))
		return &step.Run, nil
	})
}

// refuseCancelling returns the refusal for a request that must wait until r has been cancelled.
func refuseCancelling(r *runstate.Run) *api.Refusal {
	no := &api.Refusal{Kind: api.Conflict, Reason: reasons.Cancelling,
		Message: fmt.Sprintf("run %s is being cancelled%s", r.ID, decide.By(r.CancelledBy)),
		Remedy:  "wait until it is removed, and then try again"}
	if r.GoesBack() {
		no.Message += fmt.Sprintf("; then all roll back to %s%s", r.Back.To, decide.By(r.Back.By))
		no.Remedy = "wait until that is done, and then try again"
	}
	return no
}

// newRollbackRun returns the initial run for a rollback from the state v: its versions, and the run that it undoes.
func (h *Handler) newRollbackRun(v *decide.View) runstate.Run {
	targetVersion := v.RollbackPlan().To
	undoneVersion := v.VersionUndoneBy(targetVersion)
	run := runstate.Run{
		Kind:    tracking.KindRollback,
		From:    undoneVersion,
		Archive: runstate.Archive{Product: h.Started.Identity.Product, Version: targetVersion},
	}

	if recordedRunInstalled(v, undoneVersion, targetVersion) {
		run.RollbackOf = v.Run.Chain()
		return run
	}

	// The recorded run did not install the undone version. The journal names the run of this member's last
	// installation. That run is the undone one if its binary still runs here, and has the undone version.
	installed := h.Started.Journal.Now().Target()
	if installed != nil && string(installed.New) == v.Local.Digest && v.Local.Version == undoneVersion {
		run.RollbackOf = installed.Run
	}
	return run
}

// recordedRunInstalled reports whether the run in v has installed undoneVersion, which a rollback to targetVersion
// replaces. That is the normal case. A failed attempt to install the same version again does not count.
func recordedRunInstalled(v *decide.View, undoneVersion, targetVersion string) bool {
	failedReinstall := undoneVersion == targetVersion && v.Run.Reason != ""
	return !v.Run.Started.IsZero() && v.RunVersion() == undoneVersion && !failedReinstall
}
