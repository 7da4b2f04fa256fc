package upgrade

import (
	"cmp"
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

// Stage reads a release archive from body, verifies it, and returns once every member has fetched and verified it. It
// installs nothing; call [Orchestrator.Start] for that. The archive replaces a run that has ended, or the staged run
// that opt.Replace names.
//
// Staging the same archive again succeeds. If the upgrade to that archive has finished and every member runs it, Stage
// changes nothing, and Start returns the finished run.
//
// If a member is slow or becomes unreachable, Stage fails after [Config.StageTimeout]. The members keep fetching, and
// staging the same archive again waits for them.
//
// When the server shuts down, Stage returns as soon as the current Read of body does. If body has an Abort method,
// Stage calls it then, and it must unblock that Read.
//
// # Refusals
//
// If the archive, the request or this machine is at fault, the error is a [*Refusal], and nothing of the archive is
// kept. In particular, Stage is refused:
//
//   - before it reads body, if a member does not respond or cannot read the record;
//   - while a different archive is staged, or a run is in progress;
//   - if the archive does not fit on a member's disk. Other skippable checks are left to Start.
//
// # Fleets
//
// A fleet proceeds without members that do not respond, reject the archive or lack the space, unless that applies to
// most of its healthy members. Start then decides whether the upgrade can do without them. If [Started.NoWayBack] has
// left no member in service, staging another archive cancels the upgrade in progress.
//
// With opt.FetchByWave, Stage returns once the archive is in the fleet's store. Staging it again without that option
// makes every member fetch it.
//
// A fleet may need the archive of its target or rollback target, although a member would refuse it as a downgrade.
// Stage accepts such an archive if it is signed, and stores it without staging it: see [api.Staged.Stored].
func (o *Orchestrator) Stage(ctx context.Context, body io.Reader, opt api.StageOptions) (api.Staged, error) {
	if err := o.life.AwaitRunning(); err != nil {
		return api.Staged{}, err
	}
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return api.Staged{}, err
	}

	defer o.record.Wake()
	upload, err := o.staging.BeginUpload(body, opt)
	if err != nil {
		return api.Staged{}, err
	}
	defer upload.End()

	// The recorded run may block the upload, or already have this archive.
	view, err := o.observe(ctx)
	if err != nil {
		return api.Staged{}, record.Unavailable(err)
	}
	already, err := o.admitUpload(ctx, view, upload, opt)
	if err != nil {
		return api.Staged{}, err
	}
	if already != nil {
		return *already, nil
	}

	// Check the members and this machine before the archive is stored.
	o.peers.Libraries(ctx, &view, opt.Forget)
	if err := view.CheckExcludable(opt.Forget); err != nil {
		return api.Staged{}, err
	}
	view = view.Without(opt.Forget)
	neededBytes, err := upload.Needs()
	if err != nil {
		return api.Staged{}, err
	}
	if err := o.peers.RequireAnswer(ctx, view, neededBytes); err != nil {
		return api.Staged{}, err
	}
	var noReleaseYet archive.Verified
	if err := o.checker.ForUpload(ctx, noReleaseYet, opt.Skip); err != nil {
		return api.Staged{}, suggestOtherMember(&view, err)
	}

	digest, err := upload.Store(ctx, &view.Run)
	if err != nil {
		return api.Staged{}, err
	}
	return o.stageStored(ctx, view, upload, digest, opt)
}

// stageStored verifies and stages an upload that is in the local store under digest. It deletes the local archive again
// unless a run needs it.
func (o *Orchestrator) stageStored(ctx context.Context, v decide.View, upload *staging.Upload, digest archive.Digest,
	opt api.StageOptions) (api.Staged, error) {
	// An upload may be a supply: an older archive that fleet members need to catch up or roll back.
	supply, verifyErr := upload.VerifySupply(ctx, &v)

	// Every member may run this archive already. The upload then succeeds, even if the verification has failed.
	if already := o.installed(ctx, &v, digest); already != nil {
		return *already, nil
	}

	// A valid supply starts no upgrade. The fleet stores it, so the local copy is not needed.
	if supply != nil {
		err := o.fleet.Supply(ctx, staging.Describe(digest, *supply), opt.By)
		o.deleteUnstagedUpload(ctx, upload)
		return api.Staged{Release: *supply, Stored: true}, suggestOtherMember(&v, err)
	}
	if verifyErr != nil { // the upload is a supply, but an invalid one
		o.deleteUnstagedUpload(ctx, upload)
		return api.Staged{}, suggestOtherMember(&v, verifyErr)
	}

	// The upload is no supply, so it is staged for an upgrade.
	staged, err := o.publish(ctx, v, upload, digest, opt)
	if err != nil {
		o.deleteUnstagedUpload(ctx, upload)
	}
	return staged, suggestOtherMember(&v, err)
}

// deleteUnstagedUpload deletes the archive of upload from the local store unless a run needs it, even if ctx is done.
func (o *Orchestrator) deleteUnstagedUpload(ctx context.Context, upload *staging.Upload) {
	if err := upload.Sweep(context.WithoutCancel(ctx)); err != nil { // a later sweep tries again
		o.c.Logger.Warn("cannot delete an archive that is not staged", "error", err)
	}
}

// suggestOtherMember adds to a refusal the advice to upload to another fleet member, if this member may be the cause.
// That is so if one of its checks has failed, or it does not run the fleet's target version yet.
func suggestOtherMember(v *decide.View, err error) error {
	if !v.Fleet || v.Standalone() {
		return err
	}
	var refusal *Refusal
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
func (o *Orchestrator) stageAgain(ctx context.Context, v *decide.View, opt api.StageOptions) (*api.Staged, error) {
	run := &v.Run
	started := run.Status == tracking.Working

	// The first upload may have deferred each member's download until its wave. If this upload does not ask for that,
	// and the run has not started, every member downloads the archive now.
	downloadsDeferred := v.FetchesByWave()
	if downloadsDeferred && !opt.FetchByWave && !started {
		downloadsDeferred = false
		if err := o.stageFully(ctx, run.ID); err != nil {
			return nil, err
		}
	}
	if err := o.awaitStaged(ctx, run.ID); err != nil {
		return nil, err
	}

	verified, err := o.staging.Release(ctx, run)
	if err != nil {
		return nil, err
	}
	if !started { // the release may have expired since its first upload
		if err := o.trust.Admit(run, verified); err != nil {
			return nil, err
		}
	}
	return &api.Staged{Run: run.ID, Release: verified.Release(), Already: true, FetchByWave: downloadsDeferred}, nil
}

// installed describes the archive with digest d if an upgrade to it has finished and every member runs it, so that
// nothing is left to stage. Otherwise it returns nil.
func (o *Orchestrator) installed(ctx context.Context, v *decide.View, d archive.Digest) *api.Staged {
	if d == "" || string(d) != v.Run.Archive.Digest {
		return nil
	}
	if s, err := o.Status(ctx); err != nil || !situation.Installed(&s, string(d)) {
		return nil
	}

	rel, err := o.staging.Release(ctx, &v.Run)
	if err != nil {
		return nil // the upload replaces the lost archive
	}
	return &api.Staged{Run: v.Run.ID, Release: rel.Release(), Already: true}
}

// MaxArchive returns the size in bytes of the largest archive that [Orchestrator.Stage] accepts. See
// [Config.MaxArchive].
func (o *Orchestrator) MaxArchive() int64 { return cmp.Or(o.c.MaxArchive, archive.DefaultMaxSize) }

// publish verifies the upload with digest d, writes a new run for it to the record, and waits until every member has
// the archive. No member unpacks it unless all members in v have enough free space.
func (o *Orchestrator) publish(ctx context.Context, v decide.View, upload *staging.Upload, d archive.Digest,
	opt api.StageOptions) (api.Staged, error) {
	requireSpace := func(ctx context.Context, need int64) error { return o.peers.RequireSpace(ctx, &v, need) }
	verified, err := upload.Verify(ctx, requireSpace)
	if err != nil {
		return api.Staged{}, err
	}
	release := verified.Release()
	if err := o.checker.ForUpload(ctx, verified, opt.Skip); err != nil {
		return api.Staged{}, err
	}

	// Write the new run. The record may have changed during the upload.
	id := runID()
	var byWave bool
	var members []cluster.Member
	err = o.update(ctx, func(current decide.View) (*runstate.Run, error) {
		if err := o.makeWayForUpload(ctx, &current, d, opt); err != nil {
			return nil, err
		}

		run := o.newStagingRun(&current, id, staging.Describe(d, release), opt)
		byWave = opt.FetchByWave && current.Fleet
		if byWave {
			run.Fetch = runstate.Fetch{Of: id}
		}
		run.SetNote(runstate.RunNote{Of: id, By: opt.By, Note: opt.Note})
		run.Add(current.Now, o.self, "archive.verified",
			fmt.Sprintf("%s, %d bytes, received%s", decide.Title(run.Archive), release.Size, decide.By(opt.By)))

		upload.Keep(verified)
		members = current.Members
		return &run, nil
	})
	if err != nil {
		return api.Staged{}, err
	}

	// The members fetch the archive once they have seen the run.
	o.peers.Nudge(ctx, members)
	if err := upload.Sweep(ctx); err != nil {
		o.c.Logger.Warn("cannot delete an earlier archive", "error", err)
	}
	if err := o.awaitStaged(ctx, id); err != nil {
		return api.Staged{}, err
	}
	return api.Staged{Run: id, Release: release, FetchByWave: byWave}, nil
}

// newStagingRun returns the run that stages an uploaded archive, and replaces the run in v.
func (o *Orchestrator) newStagingRun(v *decide.View, id string, uploaded runstate.Archive,
	opt api.StageOptions) runstate.Run {
	run := runstate.Run{
		ID:        id,
		Kind:      tracking.KindUpgrade,
		Status:    tracking.Staging,
		From:      o.started.Identity.Version,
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
func (o *Orchestrator) awaitStaged(ctx context.Context, id string) error {
	noSpace, err := o.staging.AwaitStaged(ctx, id)
	if noSpace == nil {
		return err // success, or a failure that is not about space
	}

	// A member lacks the space. An archive is staged on every member or on none, so the run has to be removed.
	stagedMeanwhile := false
	err = o.update(ctx, func(v decide.View) (*runstate.Run, error) {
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
func nothingStaged(remedy string) *Refusal {
	return &Refusal{Kind: NotFound, Reason: reasons.NothingStaged, Message: "nothing is staged", Remedy: remedy}
}
