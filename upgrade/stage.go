package upgrade

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
)

// uploadPatience is how long an upload waits for another to end, or for a sweep
// of the store.
const uploadPatience = 2 * time.Second

// Stage takes an archive, verifies it here, and returns once every member has fetched and
// verified it. It does not start an upgrade.
//
// If the archive, the request or this machine is at fault, the error is a *Refusal, and
// nothing of the archive is kept. Stage is refused
//
//   - before it reads body, while a member does not answer or cannot read the record;
//   - while something else is staged or a run works. A run that has ended is replaced, and
//     so is what was staged as the run StageOptions.Replace. Staging the same archive again
//     succeeds;
//   - if the archive does not fit on the disk of a member. Other checks that may be
//     skipped are made by Start.
//
// If a member is slow or gets lost, Stage gives up after Config.StageTimeout. The members
// go on, and staging the same archive again waits for them.
//
// When the server ends, Stage returns once a Read of body returns. If body has a method
// Abort, it is called then, and has to end a Read that waits.
func (o *Orchestrator) Stage(ctx context.Context, body io.Reader, opt StageOptions) (Staged, error) {
	if err := o.life.AwaitRunning(); err != nil {
		return Staged{}, err
	}
	if err := precheck.ValidateSkip(opt.Skip); err != nil {
		return Staged{}, err
	}
	defer o.record.Wake()
	if waits, ok := body.(interface{ Abort() }); ok {
		defer context.AfterFunc(o.life.Serving(), waits.Abort)()
	}
	body = o.life.Reader(body)
	select {
	case o.uploads <- struct{}{}:
		defer func() { <-o.uploads }()
	case <-time.After(uploadPatience):
		return Staged{}, &Refusal{Kind: Busy, Reason: "UploadInProgress", Member: o.self,
			Message: "another archive is being uploaded to " + o.self, Remedy: "try again when it is done"}
	}
	v, err := o.observe(ctx)
	if err != nil {
		return Staged{}, record.Unavailable(err)
	}
	if done, err := o.stageable(ctx, v, body, opt); err != nil || done != nil {
		if err != nil {
			return Staged{}, err
		}
		return *done, nil
	}
	if err := v.Forgettable(opt.Forget); err != nil {
		return Staged{}, err
	}
	v = v.Without(opt.Forget)
	most := o.maxArchive()
	if opt.Size > most {
		return Staged{}, tooLarge(opt.Size, most)
	}
	on := o.diskAfter(v.Run, opt.Skip)
	announced := max(opt.Size, 0)
	if on.whole {
		announced = 0
	}
	if err := o.othersTake(ctx, v, announced); err != nil {
		return Staged{}, err
	}
	checks, _, _ := o.prerequisites(ctx, archive.Verified{}, precheck.LeftToStart(opt.Skip), false)
	if err := precheck.Refuse(checks); err != nil {
		return Staged{}, err
	}
	if err := on.fits(ctx, nil, announced, 1); err != nil {
		return Staged{}, o.orUnstage(err, v.Run)
	}
	d, err := on.store().Put(ctx, opt.Digest, &limited{r: body, left: most, max: most, size: opt.Size})
	if err != nil {
		return Staged{}, refuseUpload(err)
	}
	st, err := o.take(ctx, v, on, d, opt)
	if err != nil {
		// A store that cannot delete now is swept later.
		if e := o.sweepStore(context.WithoutCancel(ctx)); e != nil {
			o.c.Logger.Warn("remove a refused archive", "error", e)
		}
	}
	return st, err
}

// stageable says whether an upload makes sense in the state of v. It returns
// what is staged if the same archive is.
func (o *Orchestrator) stageable(ctx context.Context, v decide.View, body io.Reader, opt StageOptions) (*Staged, error) {
	if v.Run.GoesBack() {
		return nil, cancelling(v.Run)
	}
	switch v.Run.Status {
	case tracking.Staging, tracking.Staged, tracking.Working:
	default:
		return nil, nil
	}
	if v.Run.Wish == tracking.Cancel {
		return nil, cancelling(v.Run)
	}
	same := func(d archive.Digest) bool { return string(d) == v.Run.Archive.Digest }
	back := v.Run.Kind == tracking.KindRollback
	if v.Run.Status == tracking.Working && (back || !same(opt.Digest)) {
		does := "installing"
		if back {
			does = "rolling back to"
		}
		return nil, &Refusal{Kind: Conflict, Reason: "RunInProgress",
			Message: fmt.Sprintf("run %s is %s %s", v.Run.ID, does, decide.Title(v.Run.Archive)),
			Remedy:  "wait until it has ended, or cancel it with unstage"}
	}
	if opt.Digest != "" && !same(opt.Digest) && replaces(opt.Replace, v.Run) {
		return nil, nil
	}
	if opt.Digest == "" {
		// Only the bytes can tell whether it is the same again.
		h := program.NewHash()
		upload := &limited{r: body, left: v.Run.Archive.Size, max: v.Run.Archive.Size, size: opt.Size}
		if _, err := io.Copy(h, sched.Yielding(upload)); err == nil {
			opt.Digest = h.Digest()
		}
	}
	if !same(opt.Digest) {
		return nil, &Refusal{Kind: Conflict, Reason: "AlreadyStaged",
			Message: decide.Title(v.Run.Archive) + " is staged already",
			Remedy:  "start it, or unstage it first"}
	}
	if err := o.staged(ctx, v.Run.ID); err != nil {
		return nil, err
	}
	rel, err := o.release(ctx, v)
	if err == nil && v.Run.Status != tracking.Working {
		err = o.admit(v.Run, rel)
	}
	if err != nil {
		return nil, err
	}
	return &Staged{Run: v.Run.ID, Release: rel.Release(), Already: true}, nil
}

// replaces reports whether what was staged as r makes room for an upload that is to replace
// run. The swap that follows holds that against a start at the same moment.
func replaces(run string, r tracking.Run) bool {
	return run != "" && run == r.ID && r.Status == tracking.Staged && r.Wish != tracking.Cancel
}

// take verifies the archive d, which lies in the store, and puts it on record. Before
// it is unpacked anywhere every member of v must have room for all of it.
func (o *Orchestrator) take(ctx context.Context, v decide.View, on disk, d archive.Digest, opt StageOptions) (Staged, error) {
	on.others = func(ctx context.Context, need int64) error { return o.othersRoom(ctx, v, need) }
	got, err := on.verifyForRequest(ctx, d)
	if err != nil {
		return Staged{}, o.orUnstage(err, v.Run)
	}
	rel := got.Release()
	o.warnUnsigned(rel, d, opt.By)
	checks, _, _ := o.prerequisites(ctx, got, precheck.LeftToStart(opt.Skip), false)
	if err := precheck.Refuse(checks); err != nil {
		return Staged{}, err
	}
	run := runID()
	err = o.update(ctx, func(now decide.View) (*tracking.Run, error) {
		v = now
		switch s := v.Run.Status; {
		case s == tracking.Working && v.Run.Wish == tracking.Cancel, v.Run.GoesBack():
			return nil, cancelling(v.Run)
		case replaces(opt.Replace, v.Run):
		case s == tracking.Staging, s == tracking.Staged, s == tracking.Working:
			return nil, &Refusal{Kind: Conflict, Reason: "AlreadyStaged",
				Message: decide.Title(v.Run.Archive) + " was staged at the same time",
				Remedy:  "start it, or unstage it first"}
		}
		r := tracking.Run{
			Takeover: v.Run.Takeover, Leader: v.Run.Leader, Boot: v.Run.Boot, Ran: v.Run.Ran,
			ID: run, Kind: tracking.KindUpgrade, Status: tracking.Staging, From: o.started.Identity.Version,
			By: opt.By, Overrides: opt.Skip, Forgotten: opt.Forget,
			Archive: tracking.Archive{
				Digest: string(d), Sums: string(rel.Sums), Size: rel.Size, SignedBy: rel.SignedBy, Unsigned: rel.Unsigned,
				Product: rel.Manifest.Product, Version: rel.Manifest.Version, Counter: rel.Manifest.Counter,
				Expires: rel.Manifest.Expires,
			},
		}
		r.Add(v.Now, o.self, "archive.verified",
			fmt.Sprintf("%s, %d bytes, received%s", decide.Title(r.Archive), rel.Size, decide.By(opt.By)))
		o.remember(func(m *memory) { m.verified = got })
		return &r, nil
	})
	if err != nil {
		return Staged{}, err
	}
	o.hint(ctx, v)
	if err := o.sweepStore(ctx); err != nil { // of what this one took the place of
		o.c.Logger.Warn("remove an earlier archive", "error", err)
	}
	if err := o.staged(ctx, run); err != nil {
		return Staged{}, err
	}
	return Staged{Run: run, Release: rel}, nil
}

// warnUnsigned logs each use of what AllowUnsigned permits.
func (o *Orchestrator) warnUnsigned(rel archive.Release, d archive.Digest, by string) {
	if rel.Unsigned {
		o.c.Logger.Warn("takes an archive that nobody signed", "digest", d, "by", by)
	}
}

// Record returns the run on record.
func (o *Orchestrator) Record(ctx context.Context) (tracking.Run, error) {
	return o.record.Run(ctx)
}

// Wait returns once the record has changed after since, which is the result of an earlier
// Wait. With "" it returns at once. When the context of Run is done, Wait returns a
// *Refusal with the reason ServerEnds, so that callers do not hold up the end of the
// server.
func (o *Orchestrator) Wait(ctx context.Context, since tracking.Revision) (tracking.Revision, error) {
	return o.record.Wait(ctx, since)
}

func nothingStaged(remedy string) *Refusal {
	return &Refusal{Kind: NotFound, Reason: "NothingStaged", Message: "nothing is staged", Remedy: remedy}
}
