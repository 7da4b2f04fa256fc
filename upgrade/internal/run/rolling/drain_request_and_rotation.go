package rolling

import (
	"cmp"
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file has the parts of a drain: a turn in which someone else stops the process.

// Drain handles one request to drain a member. It returns nil if the member may be stopped now. Otherwise the error
// says what the drain waits for, and the caller repeats the request. id names a new drain.
//
// With opt.Withdraw, Drain withdraws the drain instead, and nil means that this has succeeded.
func (r *Restarter) Drain(ctx context.Context, id string, opt api.DrainOptions) error {
	if err := cmp.Or(precheck.ValidateSkip(opt.Skip), r.c.Life.AwaitRunning()); err != nil {
		return err
	}

	member := cmp.Or(opt.Member, r.c.Self)
	if opt.Withdraw {
		return r.withdrawDrain(ctx, member)
	}

	want := r.newRestart(id, api.RestartOptions{
		By: opt.By, Note: opt.Note, Members: []string{member}, Skip: opt.Skip, AllowOutage: opt.AllowOutage,
	})
	want.Drain = true

	var begins bool
	err := r.c.Record.Update(ctx, r.c.Observe, func(v decide.View) (*runstate.Run, error) {
		begins = !v.Drains(member) || situation.HeldMember(v.Run.Restart) == member
		if begins {
			// The first request only begins the drain.
			return r.beginDrain(ctx, v, want, opt.Follows)
		}

		// A repeated request succeeds once the member is out of rotation, and the cluster can spare it.
		return r.reserveDrainedAbsence(ctx, &v, member)
	})
	if err != nil {
		return err
	}

	r.c.Record.Wake()
	if begins {
		return decide.DrainBegun(member)
	}
	return nil
}

// reserveDrainedAbsence handles a repeated request to drain member. It returns the run that reserves the member's
// absence, if the member is out of rotation and the cluster can spare it.
func (r *Restarter) reserveDrainedAbsence(ctx context.Context, v *decide.View, member string) (*runstate.Run, error) {
	if witnesses := v.Rules().DrainWitnesses(member); len(witnesses) > 0 {
		r.c.Confirm(ctx, v, witnesses)
	}
	if err := r.c.Life.ShuttingDown(); err != nil { // ReserveDrain would count this stopping server as up
		return nil, err
	}
	return v.ReserveDrain(member)
}

// beginDrain checks the members, and returns the run with the drain want in progress.
func (r *Restarter) beginDrain(ctx context.Context, v decide.View, want tracking.Restart,
	follows string) (*runstate.Run, error) {
	next, err := v.BeginDrain(want, follows)
	if err != nil {
		return nil, err
	}

	err = r.checkMembers(cutoff.Restart(ctx, want.ID), &v, next.Restart)
	return next, v.AsDrainRefusal(err)
}

// withdrawDrain ends the drain of member, unless there is none or its absence is reserved.
func (r *Restarter) withdrawDrain(ctx context.Context, member string) error {
	defer r.c.Record.Wake()
	return r.write(ctx, func(v *decide.View) *runstate.Run {
		if !v.Drains(member) || v.Holder() != "" {
			return nil
		}
		s := v.WithdrawDrain("its caller has stopped waiting")
		return &s.Run
	})
}

// checkFile returns a refusal if the file of this member, whose report is own, would not start after a reboot. The file
// need not be the running binary, since a patch may have installed a package.
func (r *Restarter) checkFile(ctx context.Context, own *peerapi.Report) error {
	fault := r.fileFault(ctx, own)
	if fault == "" {
		return nil
	}
	return &api.Refusal{Kind: api.NotReady, Reason: reasons.PrerequisiteFailed, Member: r.c.Self,
		Message: own.ProgramPath + " on " + r.c.Self + " " + fault,
		Remedy: "install a binary that works; or, if the machine starts another one, add --skip-check " +
			api.CheckNextStart}
}

// fileFault returns why the file at this member's path would not start, as a phrase to follow that path, or "".
func (r *Restarter) fileFault(ctx context.Context, own *peerapi.Report) string {
	if own.AtPath == api.AtPathNone {
		return "is missing"
	}
	if own.AtPath != api.AtPathOther || !own.Packaged { // only a packaged server runs a file that it has not verified
		return ""
	}

	a, err := guard.AskInstalled(ctx, r.c.Started, r.c.ProbeTimeout)
	if err != nil {
		return "cannot be used: " + err.Error()
	}

	file := decide.InstalledFile{Digest: own.Installed, Version: a.Version}
	order, _ := version.Compare(a.Version, own.Version)
	if err := r.checkData(ctx, file, order < 0, true); err != nil {
		return "has version " + a.Version + ", but " + err.Error()
	}
	return ""
}

// An outOfRotation is the state of a member that fails its health route for a drain.
type outOfRotation struct {
	id        string    // of the drain
	noticedAt time.Time // when load balancers will have reacted
	undo      func()
}

// Drained reports whether this member must fail its health route because of a drain.
func (r *Restarter) Drained() bool { return r.drained.Load() != nil }

// askToBeStopped takes this member out of service for a drain, in two calls. The first makes the health route fail. The
// second, once load balancers have noticed, records that the member is drained. In between, the loop asks the Busy hook
// again, since new work may begin until then.
func (r *Restarter) askToBeStopped(ctx context.Context, v *decide.View) error {
	// An operator who has overruled the wait accepts that the reboot cuts all requests.
	if !skipsBusy(v.Run.Restart) && !r.drain(ctx, departure.Reboot) {
		return nil
	}
	if !r.Drained() {
		r.leaveRotation(ctx)
		return nil
	}

	r.noteCutJobs(ctx, r.overruled)
	r.overruled = ""
	return r.requestPermission(ctx, v, 0)
}

// leaveRotation makes the health route fail. The listeners are not paused: no process will inherit them, so the clients
// in their queues would be lost.
func (r *Restarter) leaveRotation(ctx context.Context) {
	undoExcuse := r.excuseNextStartIfReady()

	noticedAt, endWarning := lameduck.Warn(ctx)
	r.drained.Store(&outOfRotation{id: r.id, noticedAt: noticedAt, undo: func() {
		endWarning()
		undoExcuse()
	}})
	r.c.Log.Info("drain.member", "restart", r.id, "member", r.c.Self)
}

// NoteStop is called when this process begins to shut down. If it is drained and was asked to stop, NoteStop records
// that, so that the next process counts as the member's return. last is the last run that this process has seen.
func (r *Restarter) NoteStop(ctx context.Context, last runstate.Run) {
	if situation.DrainedMember(last.Restart) != r.c.Self || !last.Restart.InProgress() {
		return
	}
	if !r.c.Started.StopWasRequested() {
		return
	}

	err := r.write(ctx, func(v *decide.View) *runstate.Run { return v.NoteRequestedStop(r.servedRoutes(last.Restart)) })
	if err != nil {
		r.c.Log.Warn("cannot record the stop of this drained member", "error", err,
			"do", "if it is still drained after its start, stop it again, or return it to service with cancel")
	}
}

// returnToRotation lets the health route pass again after a drain.
func (r *Restarter) returnToRotation() {
	if d := r.drained.Swap(nil); d != nil {
		d.undo()
		r.c.Log.Info("drain.undone", "restart", d.id, "member", r.c.Self)
	}
}

// becameOverdue reports whether the change from was to is records that a drained member is overdue or lost.
func becameOverdue(was, is *tracking.Restart) bool {
	before := cmp.Or(was.Waiting, &tracking.Waiting{}).Reason
	after := cmp.Or(is.Waiting, &tracking.Waiting{}).Reason
	return after != before && (after == reasons.DrainOverdue || after == reasons.DrainLost)
}
