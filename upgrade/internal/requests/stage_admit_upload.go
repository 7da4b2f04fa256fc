package requests

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// admitUpload decides whether an upload may proceed in the state v. It returns nil, nil if so, and a refusal if the
// recorded run blocks the upload. If the members already have the archive, it returns the archive's description.
func (h *Handler) admitUpload(ctx context.Context, v decide.View, upload *staging.Upload,
	opt api.StageOptions) (*api.Staged, error) {
	run := &v.Run
	if run.GoesBack() {
		return nil, refuseCancelling(run)
	}
	if situation.BlocksUpgrades(run.Restart) {
		return nil, v.Restarting()
	}

	if holdsArchive(run) {
		return h.admitUploadOverArchive(ctx, &v, upload, opt)
	}
	// Any upload may replace a run that has ended, unless the uploaded archive is already installed.
	return h.installed(ctx, &v, opt.Digest), nil
}

// admitUploadOverArchive decides on an upload while the run in v is staging, staged or in progress. It returns nil, nil
// if the upload may replace that run, the archive's description if it repeats the run's own, and otherwise a refusal.
func (h *Handler) admitUploadOverArchive(ctx context.Context, v *decide.View, upload *staging.Upload,
	opt api.StageOptions) (*api.Staged, error) {
	run := &v.Run
	mayDiffer := string(opt.Digest) != run.Archive.Digest // also if the client has declared no digest

	switch {
	case v.Replaceable() && mayDiffer: // a fixed release may replace an upgrade that has left no member in service
		return nil, nil
	case run.Wish == tracking.Cancel:
		return nil, refuseCancelling(run)
	case run.Status == tracking.Working && run.Kind == tracking.KindRollback:
		return nil, refuseDuringRun(run, "rolling back to")
	case run.Status == tracking.Working && mayDiffer:
		return nil, refuseDuringRun(run, "installing")
	case mayDiffer && opt.Digest != "" && replaces(opt.Replace, run):
		return nil, nil // the operator has named the staged run, to replace it with an archive that is known to differ
	}
	return h.admitRepeatedUpload(ctx, v, upload, opt)
}

// admitRepeatedUpload returns the description of the archive in v if upload repeats it, and refuses any other upload.
func (h *Handler) admitRepeatedUpload(ctx context.Context, v *decide.View, upload *staging.Upload,
	opt api.StageOptions) (*api.Staged, error) {
	held := v.Run.Archive
	digest := opt.Digest
	if digest == "" { // hash the body to find out whether it is the same archive
		digest = upload.Hash(held.Size)
	}

	if string(digest) != held.Digest {
		return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged,
			Message: decide.Title(held) + " is already staged",
			Remedy:  "start it, or unstage it first"}
	}
	return h.stageAgain(ctx, v, opt)
}

// holdsArchive reports whether run is staging, staged or in progress, so that another upload cannot simply replace it.
func holdsArchive(run *runstate.Run) bool {
	return run.Status == tracking.Staging || run.Status == tracking.Staged || run.Status == tracking.Working
}

// refuseDuringRun returns the refusal for an upload during run. activity says what the run does with its version.
func refuseDuringRun(run *runstate.Run, activity string) error {
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress,
		Message: fmt.Sprintf("run %s is %s %s", run.ID, activity, decide.Title(run.Archive)),
		Remedy:  "wait until it has ended, or cancel it"}
}

// replaces reports whether an upload may replace the staged run r. run is the ID that the operator has asked to
// replace; r must have that ID, and be neither started nor cancelled. The later compare-and-swap guards against a
// concurrent start.
func replaces(run string, r *runstate.Run) bool {
	named := run != "" && run == r.ID
	return named && r.Status == tracking.Staged && r.Wish != tracking.Cancel
}

// makeWayForUpload returns nil if a run for the archive with digest d may replace the recorded run in v, and otherwise
// a refusal. If the recorded run has to end first, makeWayForUpload ends it and returns record.ErrRetry.
func (h *Handler) makeWayForUpload(ctx context.Context, v *decide.View, d archive.Digest,
	opt api.StageOptions) error {
	run := &v.Run
	if situation.BlocksUpgrades(run.Restart) { // a rolling restart or a drain has to end first
		return v.Restarting()
	}

	// A different release may replace an upgrade that has left no member in service.
	if v.Replaceable() && string(d) != run.Archive.Digest {
		return h.abandonForUpload(ctx, v, opt.By)
	}

	// A cancellation has to finish first, and so does a rollback that is queued behind it.
	cancelling := run.Status == tracking.Working && run.Wish == tracking.Cancel
	if cancelling || run.GoesBack() {
		return refuseCancelling(run)
	}

	// Another upload may have staged an archive since this upload was admitted.
	// That archive stays, unless the operator has asked to replace its run.
	if holdsArchive(run) && !replaces(opt.Replace, run) {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.AlreadyStaged,
			Message: decide.Title(run.Archive) + " was staged at the same time",
			Remedy:  "start it, or unstage it first"}
	}
	return nil
}

// abandonForUpload ends the upgrade in v before an upload replaces it, so that the history has its result. It returns
// record.ErrRetry on success and after a write conflict, because the record has changed either way.
func (h *Handler) abandonForUpload(ctx context.Context, v *decide.View, operator string) error {
	abandoned := v.Abandon(operator, "no member is serving, and another release replaces this one")
	err := h.Record.Swap(ctx, *v, abandoned)
	if err != nil && !errors.Is(err, tracking.ErrConflict) {
		return record.Unavailable(err)
	}
	return record.ErrRetry
}
