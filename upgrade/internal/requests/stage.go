package requests

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Stage verifies the archive in body, and returns once every member has it.
func (h *Handler) Stage(ctx context.Context, body io.Reader, opt api.StageOptions) (api.Staged, error) {
	if err := h.Life.AwaitRunning(); err != nil {
		return api.Staged{}, err
	}
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return api.Staged{}, err
	}

	defer h.Record.Wake()
	upload, err := h.Staging.BeginUpload(body, opt)
	if err != nil {
		return api.Staged{}, err
	}
	defer upload.End()

	// The recorded run may block the upload, or already have this archive.
	view, err := h.Observe(ctx)
	if err != nil {
		return api.Staged{}, record.Unavailable(err)
	}
	already, err := h.admitUpload(ctx, view, upload, opt)
	if err != nil {
		return api.Staged{}, err
	}
	if already != nil {
		return *already, nil
	}

	// Check the members and this machine before the archive is stored.
	h.Peers.Libraries(ctx, &view, opt.Forget)
	if err := view.CheckExcludable(opt.Forget); err != nil {
		return api.Staged{}, err
	}
	view = view.Without(opt.Forget)
	neededBytes, err := upload.Needs()
	if err != nil {
		return api.Staged{}, err
	}
	if err := h.Peers.RequireAnswer(ctx, view, neededBytes); err != nil {
		return api.Staged{}, err
	}
	var noReleaseYet archive.Verified
	if err := h.Checker.ForUpload(ctx, noReleaseYet, opt.Skip); err != nil {
		return api.Staged{}, suggestOtherMember(&view, err)
	}

	digest, err := upload.Store(ctx, &view.Run)
	if err != nil {
		return api.Staged{}, err
	}
	return h.stageStored(ctx, view, upload, digest, opt)
}

// stageStored verifies and stages an upload that is in the local store under digest. It deletes the local archive again
// unless a run needs it.
func (h *Handler) stageStored(ctx context.Context, v decide.View, upload *staging.Upload, digest archive.Digest,
	opt api.StageOptions) (api.Staged, error) {
	// An upload may be a supply: an older archive that fleet members need to catch up or roll back.
	supply, verifyErr := upload.VerifySupply(ctx, &v)

	// Every member may run this archive already. The upload then succeeds, even if the verification has failed.
	if already := h.installed(ctx, &v, digest); already != nil {
		return *already, nil
	}

	// A valid supply starts no upgrade. The fleet stores it, so the local copy is not needed.
	if supply != nil {
		err := h.Fleet.Supply(ctx, staging.Describe(digest, *supply), opt.By)
		h.deleteUnstagedUpload(ctx, upload)
		return api.Staged{Release: *supply, Stored: true}, suggestOtherMember(&v, err)
	}
	if verifyErr != nil { // the upload is a supply, but an invalid one
		h.deleteUnstagedUpload(ctx, upload)
		return api.Staged{}, suggestOtherMember(&v, verifyErr)
	}

	// The upload is no supply, so it is staged for an upgrade.
	staged, err := h.publish(ctx, v, upload, digest, opt)
	if err != nil {
		h.deleteUnstagedUpload(ctx, upload)
	}
	return staged, suggestOtherMember(&v, err)
}

// deleteUnstagedUpload deletes the archive of upload from the local store unless a run needs it, even if ctx is done.
func (h *Handler) deleteUnstagedUpload(ctx context.Context, upload *staging.Upload) {
	if err := upload.Sweep(context.WithoutCancel(ctx)); err != nil { // a later sweep tries again
		h.Log.Warn("cannot delete an archive that is not staged", "error", err)
	}
}

// suggestOtherMember adds to a refusal the advice to upload to another fleet member, if this member may be the cause.
// That is so if one of its checks has failed, or it does not run the fleet's target version yet.
func suggestOtherMember(v *decide.View, err error) error {
	if !v.Fleet || v.Standalone() {
		return err
	}
	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		return err
	}

	if len(refusal.Checks) > 0 || v.BehindTarget(v.Self) {
		refusal.Remedy = "Give the command on a healthy member that runs the target version. Otherwise: " +
			refusal.Remedy
	}
	return err
}

// stageAgain handles a repeated upload of the archive in v. It waits until the members have that archive, and returns
// its description.
func (h *Handler) stageAgain(ctx context.Context, v *decide.View, opt api.StageOptions) (*api.Staged, error) {
	run := &v.Run
	started := run.Status == tracking.Working

	// The first upload may have deferred each member's download until its wave. If this upload does not ask for that,
	// and the run has not started, every member downloads the archive now.
	downloadsDeferred := v.FetchesByWave()
	if downloadsDeferred && !opt.FetchByWave && !started {
		downloadsDeferred = false
		if err := h.stageFully(ctx, run.ID); err != nil {
			return nil, err
		}
	}
	if err := h.awaitStaged(ctx, run.ID); err != nil {
		return nil, err
	}

	verified, err := h.Staging.Release(ctx, run)
	if err != nil {
		return nil, err
	}
	if !started { // the release may have expired since its first upload
		if err := h.Trust.Admit(run, verified); err != nil {
			return nil, err
		}
	}
	return &api.Staged{Run: run.ID, Release: verified.Release(), Already: true, FetchByWave: downloadsDeferred}, nil
}

// installed describes the archive with digest d if an upgrade to it has finished and every member runs it, so that
// nothing is left to stage. Otherwise it returns nil.
func (h *Handler) installed(ctx context.Context, v *decide.View, d archive.Digest) *api.Staged {
	if d == "" || string(d) != v.Run.Archive.Digest {
		return nil
	}
	if s, err := h.Status(ctx); err != nil || !situation.Installed(&s, string(d)) {
		return nil
	}

	rel, err := h.Staging.Release(ctx, &v.Run)
	if err != nil {
		return nil // the upload replaces the lost archive
	}
	return &api.Staged{Run: v.Run.ID, Release: rel.Release(), Already: true}
}

// publish verifies the upload with digest d, writes a new run for it to the record, and waits until every member has
// the archive. No member unpacks it unless all members in v have enough free space.
func (h *Handler) publish(ctx context.Context, v decide.View, upload *staging.Upload, d archive.Digest,
	opt api.StageOptions) (api.Staged, error) {
	requireSpace := func(ctx context.Context, need int64) error { return h.Peers.RequireSpace(ctx, &v, need) }
	verified, err := upload.Verify(ctx, requireSpace)
	if err != nil {
		return api.Staged{}, err
	}
	release := verified.Release()
	if err := h.Checker.ForUpload(ctx, verified, opt.Skip); err != nil {
		return api.Staged{}, err
	}

	// Write the new run. The record may have changed during the upload.
	id := NewRunID()
	var byWave bool
	var members []cluster.Member
	err = h.update(ctx, func(current decide.View) (*runstate.Run, error) {
		if err := h.makeWayForUpload(ctx, &current, d, opt); err != nil {
			return nil, err
		}

		run := h.newStagingRun(&current, id, staging.Describe(d, release), opt)
		byWave = opt.FetchByWave && current.Fleet
		if byWave {
			run.Fetch = runstate.Fetch{Of: id}
		}
		run.SetNote(runstate.RunNote{Of: id, By: opt.By, Note: opt.Note})
		run.Add(current.Now, h.Self, "archive.verified",
			fmt.Sprintf("%s, %d bytes, received%s", decide.Title(run.Archive), release.Size, decide.By(opt.By)))

		upload.Keep(verified)
		members = current.Members
		return &run, nil
	})
	if err != nil {
		return api.Staged{}, err
	}

	// The members fetch the archive once they have seen the run.
	h.Peers.Nudge(ctx, members)
	if err := upload.Sweep(ctx); err != nil {
		h.Log.Warn("cannot delete an earlier archive", "error", err)
	}
	if err := h.awaitStaged(ctx, id); err != nil {
		return api.Staged{}, err
	}
	return api.Staged{Run: id, Release: release, FetchByWave: byWave}, nil
}

// newStagingRun returns the run that stages an uploaded archive, and replaces the run in v.
func (h *Handler) newStagingRun(v *decide.View, id string, uploaded runstate.Archive,
	opt api.StageOptions) runstate.Run {
	run := runstate.Run{
		ID:        id,
		Kind:      tracking.KindUpgrade,
		Status:    tracking.Staging,
		From:      h.Started.Identity.Version,
		Archive:   uploaded,
		By:        opt.By,
		Overrides: opt.Skip,
		Forgotten: opt.Forget,

		// These fields outlive any one run.
		Takeover: v.Run.Takeover,
		Leader:   v.Run.Leader,
		Boot:     v.Run.Boot,
		Ran:      v.Run.Ran,
		Fleet:    v.Run.Fleet,
		Rejected: v.Rejected(),
	}

	// A held member keeps the others from restarting until the upgrade starts.
	if v.Run.Restart.InProgress() {
		run.Restart = v.Run.Restart
		run.Leaving = v.Run.Leaving
	}
	return run
}

// awaitStaged waits until every member holds the archive of the run with the given ID. If a member lacks the free
// space, awaitStaged removes the run and returns that refusal, unless the run has become staged meanwhile.
func (h *Handler) awaitStaged(ctx context.Context, id string) error {
	noSpace, err := h.Staging.AwaitStaged(ctx, id)
	if noSpace == nil {
		return err // success, or a failure that is not about space
	}

	// A member lacks the space. An archive is staged on every member or on none, so the run has to be removed.
	stagedMeanwhile := false
	err = h.update(ctx, func(v decide.View) (*runstate.Run, error) {
		// The run may have been replaced or have left the staging state meanwhile. Then there is nothing to remove.
		if v.Run.ID != id || v.Run.Status != tracking.Staging {
			stagedMeanwhile = v.Run.ID == id && v.Run.Status == tracking.Staged
			return nil, nil
		}

		removed := v.Tombstone("the upload, since " + noSpace.Member + " has no room for it").Run
		return &removed, nil
	})
	if err != nil {
		return err
	}

	if stagedMeanwhile {
		return nil // the upload has succeeded after all
	}
	return noSpace
}

// nothingStaged returns the refusal for a request that needs a staged archive or a run, when there is none.
func nothingStaged(remedy string) *api.Refusal {
	return &api.Refusal{Kind: api.NotFound, Reason: reasons.NothingStaged, Message: "nothing is staged", Remedy: remedy}
}
