package upgrade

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

// Rollback starts a run that returns all members to the previous version, and returns the run's ID. As in an upgrade,
// the members restart one at a time or in waves, the leader last, and each restored binary is on trial. Members that
// already run the target are skipped, and a staged archive is removed.
//
// The target, which Status.Rollback shows, is the last version that ran on all members before the current one. Releases
// that failed, were cancelled or are only staged do not count. A release that was rolled back, or that is newer than
// the running one, is a target only if opt.To names it. In a fleet, a member that lacks the target's binary installs it
// from its archive.
//
// With opt.Now, an upgrade in progress is cancelled first. The rollback starts automatically, under the returned ID,
// when that upgrade has ended with any result. The request is stored in the record, so neither the caller nor this
// process has to keep running. Repeating it changes nothing.
//
// The restored binaries are observed, and an alarm may hold the run: see docs/reference/rollbacks.md. To reverse a held
// rollback, set opt.To to the version that it was leaving. Rollback cancels the held run first, and then returns the
// members to that version. The held run stays cancelled even if a member refuses to return.
//
// If there is a target, a rolling restart is cancelled before the members are checked. Rollback waits up to 40 seconds
// for a member that is restarting.
//
// A member that has been granted an [Orchestrator.Drain] counts as down, and is left out until it returns. If the
// others cannot roll back without it, the refusal is Drained. You then have a minute after that member's return to
// repeat the rollback, before another drain may begin.
//
// [Orchestrator.PlanRollback] previews the request.
//
// # Refusals
//
// Rollback changes nothing and returns a [*Refusal] for the same reasons as [Orchestrator.Start], and for these:
//
//	NoPrevious         no previous binary is kept
//	PreviousIsRunning  the kept binary is the running one
//	PreviousChanged    the kept binary was modified
//	DataNotReadable    the previous binary cannot read the data (Started.NoWayBack, Config.Readable)
//	Committed          the upgrade was committed
//	OtherTarget        the target differs from opt.To, or is a newer version and opt.To is empty
//	EarlierVersion     the previous binary was built with a library older than 0.7.0
//	NoCopy             opt.RestoreData is set, but there is no data copy for the previous binary
//	DataReplicated     opt.RestoreData is set in a raft cluster
//
// Every member is checked first, and the refusal names the member that cannot roll back. List it in opt.Forget to
// proceed without it. A member whose library is older than 0.7.0 is always left out.
//
// # Repeated calls
//
// If the rollback is in progress, or has finished and is not committed, Rollback returns its ID again, unless opt.To
// names an older version that is still kept. If it has failed, Rollback continues it, like [Orchestrator.Retry]. A
// repeated call also rolls back any member that now runs a different version, such as an excluded member that has
// returned.
func (o *Orchestrator) Rollback(ctx context.Context, opt api.RollbackOptions) (string, error) {
	return o.rollback(ctx, opt, nil)
}

// rollback implements Rollback and, if dry is not nil, PlanRollback.
func (o *Orchestrator) rollback(ctx context.Context, opt api.RollbackOptions, dry *rehearsal) (string, error) {
	if opt.Now && opt.RestoreData {
		return "", &Refusal{Kind: Invalid, Reason: reasons.BadRequest,
			Message: "data cannot be restored while an upgrade is running: it is not known yet which copy to use",
			Remedy:  "cancel the upgrade, and roll back with the data once it has ended"}
	}
	if stall, _ := o.life.Stalled(); stall != nil && o.fleet == nil { // a fleet continues without this member
		return "", stall
	}

	// First end the run that is in the way, if the options ask for that.
	if err := o.endHeldRollback(ctx, opt, dry); err != nil {
		return "", err
	}
	if opt.Now {
		// An empty ID without an error means that there is no upgrade to cancel, so an ordinary rollback follows.
		if id, err := o.rollbackNow(ctx, opt, dry); id != "" || err != nil {
			return id, err
		}
	}

	request := decide.Launch{
		StartOptions: StartOptions{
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
	return o.launch(ctx, request, dry, func(v decide.View) (done bool, err error) {
		return o.admitRollback(ctx, &v, opt)
	})
}

// admitRollback refuses a rollback that cannot begin in the state v. It reports done if the recorded run already is the
// requested rollback.
func (o *Orchestrator) admitRollback(ctx context.Context, v *decide.View,
	opt api.RollbackOptions) (done bool, err error) {
	run := &v.Run
	if repeatsRollback(run, opt.To) {
		return o.admitRepeatedRollback(ctx, v, opt)
	}

	if run.Status == tracking.Working { // an upgrade, since any request repeats a rollback in progress
		return false, &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
			Message: fmt.Sprintf("run %s is installing %s", run.ID, decide.Title(run.Archive)),
			Remedy:  "use rollback --now (\"now\": true), which cancels it first; or wait until it has ended"}
	}
	if v.Committed() {
		return false, refuseRollbackAfterCommit(run)
	}
	return false, o.checkRollbackTarget(ctx, v, opt.To)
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
func (o *Orchestrator) admitRepeatedRollback(ctx context.Context, v *decide.View,
	opt api.RollbackOptions) (done bool, err error) {
	run := &v.Run

	// A repetition cannot add the restoring of data to the recorded rollback.
	if opt.RestoreData && !run.Rules.RestoreData {
		return false, &Refusal{Kind: Conflict, Reason: reasons.RolledBack,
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
	return false, o.checkRollbackTarget(ctx, v, opt.To)
}

// refuseRollbackAfterCommit returns the refusal of a rollback because run is committed.
func refuseRollbackAfterCommit(run *runstate.Run) error {
	return &Refusal{Kind: Conflict, Reason: reasons.Committed,
		Message: fmt.Sprintf("the upgrade was committed%s at %s; no member keeps the previous binary",
			decide.By(run.CommittedBy), run.Committed.Format(time.RFC3339)),
		Remedy: "build the older code as a newer release, and install that"}
}

// endHeldRollback cancels a rollback that an alarm has paused, if opt.To names the version that this rollback was
// leaving.
func (o *Orchestrator) endHeldRollback(ctx context.Context, opt api.RollbackOptions, dry *rehearsal) error {
	if opt.To == "" {
		return nil
	}

	// An invalid request must not cancel anything.
	if err := validateOptions(opt.Skip, opt.Rollout); err != nil {
		return err
	}

	return o.updateOrRehearse(ctx, dry, func(v decide.View) (*runstate.Run, error) {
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
func refuseCancelling(r *runstate.Run) *Refusal {
	no := &Refusal{Kind: Conflict, Reason: reasons.Cancelling,
		Message: fmt.Sprintf("run %s is being cancelled%s", r.ID, decide.By(r.CancelledBy)),
		Remedy:  "wait until it is removed, and then try again"}
	if r.GoesBack() {
		no.Message += fmt.Sprintf("; then all roll back to %s%s", r.Back.To, decide.By(r.Back.By))
		no.Remedy = "wait until that is done, and then try again"
	}
	return no
}

// newRollbackRun returns the initial run for a rollback from the state v: its versions, and the run that it undoes.
func (o *Orchestrator) newRollbackRun(v *decide.View) runstate.Run {
	targetVersion := v.RollbackPlan().To
	undoneVersion := v.VersionUndoneBy(targetVersion)
	run := runstate.Run{
		Kind:    tracking.KindRollback,
		From:    undoneVersion,
		Archive: runstate.Archive{Product: o.started.Identity.Product, Version: targetVersion},
	}

	if recordedRunInstalled(v, undoneVersion, targetVersion) {
		run.RollbackOf = v.Run.Chain()
		return run
	}

	// The recorded run did not install the undone version. The journal names the run of this member's last
	// installation. That run is the undone one if its binary still runs here, and has the undone version.
	installed := o.started.Journal.Now().Target()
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
