package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Stage reads a release archive from body, verifies it, and returns once every member has fetched and verified it. It
// installs nothing; call [Orchestrator.Start] for that. The archive replaces a run that has ended, or the staged run
// that opt.Replace names. Staging the same archive again succeeds. If its upgrade has finished and every member runs
// it, that changes nothing, and Start returns the finished run.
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
// A fleet also accepts the signed archive of its target or rollback target if a member would refuse it as a downgrade.
// The archive is then stored but not staged: see [api.Staged.Stored].
func (o *Orchestrator) Stage(ctx context.Context, body io.Reader, opt StageOptions) (Staged, error) {
	if err := o.life.AwaitRunning(); err != nil {
		return Staged{}, err
	}
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return Staged{}, err
	}
	defer o.record.Wake()
	upload, err := o.staging.BeginUpload(body, opt)
	if err != nil {
		return Staged{}, err
	}
	defer upload.End()
	v, err := o.observe(ctx)
	if err != nil {
		return Staged{}, record.Unavailable(err)
	}
	if done, err := o.admitUpload(ctx, v, upload, opt); err != nil {
		return Staged{}, err
	} else if done != nil {
		return *done, nil
	}
	if err := v.CheckExcludable(opt.Forget); err != nil {
		return Staged{}, err
	}
	v = v.Without(opt.Forget)
	need, err := upload.Needs()
	if err != nil {
		return Staged{}, err
	}
	if err := o.peers.RequireAnswer(ctx, v, need); err != nil {
		return Staged{}, err
	}
	if err := o.checker.ForUpload(ctx, archive.Verified{}, opt.Skip); err != nil {
		return Staged{}, suggestOtherMember(&v, err)
	}
	d, err := upload.Store(ctx, &v.Run)
	if err != nil {
		return Staged{}, err
	}
	var st Staged
	supply, err := upload.VerifySupply(ctx, &v)
	if done := o.installed(ctx, &v, d); done != nil {
		return *done, nil
	} else if supply != nil {
		st, err = Staged{Release: *supply, Stored: true}, o.fleet.Supply(ctx, staging.Describe(d, *supply), opt.By)
	} else if err == nil {
		st, err = o.publish(ctx, v, upload, d, opt)
	}
	if err != nil || st.Stored {
		if e := upload.Sweep(context.WithoutCancel(ctx)); e != nil { // a later sweep tries again
			o.c.Logger.Warn("cannot delete an archive that is not staged", "error", e)
		}
	}
	return st, suggestOtherMember(&v, err)
}

// suggestOtherMember adds to a refusal the advice to upload to another fleet member, if this member may be the cause.
// That is so if one of its checks has failed, or it does not run the fleet's target version yet.
func suggestOtherMember(v *decide.View, err error) error {
	no := new(Refusal)
	if v.Fleet && !v.Standalone() && errors.As(err, &no) && (len(no.Checks) > 0 || v.BehindTarget(v.Self)) {
		no.Remedy = "Give the command on a healthy member that runs the target version. Otherwise: " + no.Remedy
	}
	return err
}

// admitUpload decides whether an upload may proceed in the state v. It returns nil, nil if so, and a refusal if another
// run blocks it. If the same archive is already staged, it waits until the members have it and returns its description.
func (o *Orchestrator) admitUpload(ctx context.Context, v decide.View, upload *staging.Upload, opt StageOptions) (*Staged, error) {
	if v.Run.GoesBack() {
		return nil, refuseCancelling(&v.Run)
	}
	if err := v.Restarting(); err != nil {
		return nil, err
	}
	switch v.Run.Status {
	case tracking.Staging, tracking.Staged, tracking.Working:
	default:
		return o.installed(ctx, &v, opt.Digest), nil
	}
	same := func(d archive.Digest) bool { return string(d) == v.Run.Archive.Digest }
	if v.Replaceable() && !same(opt.Digest) {
		return nil, nil
	}
	if v.Run.Wish == tracking.Cancel {
		return nil, refuseCancelling(&v.Run)
	}
	back := v.Run.Kind == tracking.KindRollback
	if v.Run.Status == tracking.Working && (back || !same(opt.Digest)) {
		does := "installing"
		if back {
			does = "rolling back to"
		}
		return nil, &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
			Message: fmt.Sprintf("run %s is %s %s", v.Run.ID, does, decide.Title(v.Run.Archive)),
			Remedy:  "wait until it has ended, or cancel it"}
	}
	if opt.Digest != "" && !same(opt.Digest) && replaces(opt.Replace, &v.Run) {
		return nil, nil
	}
	if opt.Digest == "" { // hash the body to find out whether it is the same archive
		opt.Digest = upload.Hash(v.Run.Archive.Size)
	}
	if !same(opt.Digest) {
		return nil, &Refusal{Kind: Conflict, Reason: reasons.AlreadyStaged,
			Message: decide.Title(v.Run.Archive) + " is already staged",
			Remedy:  "start it, or unstage it first"}
	}
	byWave := v.FetchesByWave() && (opt.FetchByWave || v.Run.Status == tracking.Working)
	if v.FetchesByWave() && !byWave {
		if err := o.stageFully(ctx, v.Run.ID); err != nil {
			return nil, err
		}
	}
	if err := o.awaitStaged(ctx, v.Run.ID); err != nil {
		return nil, err
	}
	rel, err := o.staging.Release(ctx, &v.Run)
	if err == nil && v.Run.Status != tracking.Working {
		err = o.trust.Admit(&v.Run, rel)
	}
	if err != nil {
		return nil, err
	}
	return &Staged{Run: v.Run.ID, Release: rel.Release(), Already: true, FetchByWave: byWave}, nil
}

// installed describes the archive with digest d if an upgrade to it has finished and every member runs it, so that
// nothing is left to stage. Otherwise it returns nil.
func (o *Orchestrator) installed(ctx context.Context, v *decide.View, d archive.Digest) *Staged {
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
	return &Staged{Run: v.Run.ID, Release: rel.Release(), Already: true}
}

// replaces reports whether an upload may replace the staged run r. run is the ID that the operator has asked to
// replace; r must have that ID, and be neither started nor cancelled. The later compare-and-swap guards against a
// concurrent start.
func replaces(run string, r *tracking.Run) bool {
	return run != "" && run == r.ID && r.Status == tracking.Staged && r.Wish != tracking.Cancel
}

// MaxArchive returns the size in bytes of the largest archive that [Orchestrator.Stage] accepts. See
// [Config.MaxArchive].
func (o *Orchestrator) MaxArchive() int64 { return cmp.Or(o.c.MaxArchive, archive.DefaultMaxSize) }

// publish verifies the upload with digest d, writes a new run for it to the record, and waits until every member has
// the archive. No member unpacks it unless all members in v have enough free space.
func (o *Orchestrator) publish(ctx context.Context, v decide.View, upload *staging.Upload, d archive.Digest,
	opt StageOptions) (Staged, error) {
	got, err := upload.Verify(ctx, func(ctx context.Context, need int64) error { return o.peers.RequireSpace(ctx, &v, need) })
	if err != nil {
		return Staged{}, err
	}
	rel := got.Release()
	if err := o.checker.ForUpload(ctx, got, opt.Skip); err != nil {
		return Staged{}, err
	}
	run := runID()
	byWave := false
	err = o.update(ctx, func(now decide.View) (*tracking.Run, error) {
		v = now
		switch s := v.Run.Status; {
		case v.Run.Restart.InProgress():
			return nil, v.Restarting()
		case v.Replaceable() && string(d) != v.Run.Archive.Digest: // end that run first, for the history
			err := o.record.Swap(ctx, v, v.Abandon(opt.By, "no member is serving, and another release replaces this one"))
			if err != nil && !errors.Is(err, tracking.ErrConflict) {
				return nil, record.Unavailable(err)
			}
			return nil, record.ErrRetry
		case s == tracking.Working && v.Run.Wish == tracking.Cancel, v.Run.GoesBack():
			return nil, refuseCancelling(&v.Run)
		case replaces(opt.Replace, &v.Run):
		case s == tracking.Staging, s == tracking.Staged, s == tracking.Working:
			return nil, &Refusal{Kind: Conflict, Reason: reasons.AlreadyStaged,
				Message: decide.Title(v.Run.Archive) + " was staged at the same time",
				Remedy:  "start it, or unstage it first"}
		}
		r := tracking.Run{
			Takeover: v.Run.Takeover, Leader: v.Run.Leader, Boot: v.Run.Boot, Ran: v.Run.Ran, Fleet: v.Run.Fleet,
			ID: run, Kind: tracking.KindUpgrade, Status: tracking.Staging, From: o.started.Identity.Version,
			By: opt.By, Overrides: opt.Skip, Forgotten: opt.Forget, Rejected: v.Rejected(),
			Archive: staging.Describe(d, rel),
		}
		byWave = opt.FetchByWave && v.CannotFetchByWave() == ""
		if byWave {
			r.Fetch = tracking.Fetch{Of: run, Takeover: r.Takeover}
		}
		r.SetNote(tracking.RunNote{Of: run, By: opt.By, Note: opt.Note})
		r.Add(v.Now, o.self, "archive.verified",
			fmt.Sprintf("%s, %d bytes, received%s", decide.Title(r.Archive), rel.Size, decide.By(opt.By)))
		upload.Keep(got)
		return &r, nil
	})
	if err != nil {
		return Staged{}, err
	}
	o.peers.Nudge(ctx, v.Members)
	if err := upload.Sweep(ctx); err != nil {
		o.c.Logger.Warn("cannot delete an earlier archive", "error", err)
	}
	if err := o.awaitStaged(ctx, run); err != nil {
		return Staged{}, err
	}
	return Staged{Run: run, Release: rel, FetchByWave: byWave}, nil
}

// awaitStaged waits until every member holds the archive of run. If one lacks the free space, it
// removes the run: an archive is staged on every member or on none.
func (o *Orchestrator) awaitStaged(ctx context.Context, run string) error {
	full, err := o.staging.AwaitStaged(ctx, run)
	if full == nil {
		return err
	}
	staged := false // set if staging has completed in the meantime
	err = o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		if v.Run.ID != run || v.Run.Status != tracking.Staging {
			staged = v.Run.ID == run && v.Run.Status == tracking.Staged
			return nil, nil
		}
		next := v.Tombstone("the upload, since " + full.Member + " has no room for it").Run
		return &next, nil
	})
	if err != nil || staged {
		return err
	}
	return full
}

// nothingStaged returns the refusal for a request that needs a staged archive or a run, when there is none.
func nothingStaged(remedy string) *Refusal {
	return &Refusal{Kind: NotFound, Reason: reasons.NothingStaged, Message: "nothing is staged", Remedy: remedy}
}
