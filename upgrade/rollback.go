package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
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
// The restored binaries are observed, and an alarm may hold the run: see docs/reference/rollbacks.md. Naming the version
// that a held rollback was leaving cancels that rollback, and returns to that version. It stays cancelled if a member
// then refuses.
//
// If there is a target, a rolling restart is cancelled before the members are checked. Rollback waits up to 40 seconds
// for a member that is restarting. A member whose absence [Orchestrator.Drain] has reserved counts as down, and is left
// out. If the others cannot roll back without it, the refusal is Drained, and the next drain leaves a minute in which to
// repeat the rollback.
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
//	NoCopy             opt.RestoreData is set, but there is no data copy for the previous binary
//	DataReplicated     opt.RestoreData is set in a raft cluster
//
// Every member is checked first, and the refusal names the member that cannot roll back. List it in opt.Forget to
// proceed without it. A member with an older library version checks its files and data only after the run has begun,
// and the run then fails before any member is changed.
//
// # Repeated calls
//
// If the rollback is in progress, or has finished and is not committed, Rollback returns its ID again, unless opt.To
// names an older version that is still kept. If it has failed, Rollback continues it, like [Orchestrator.Retry]. A
// repeated call also rolls back any member that now runs a different version, such as an excluded member that has
// returned.
func (o *Orchestrator) Rollback(ctx context.Context, opt RollbackOptions) (string, error) {
	l := decide.Launch{Forget: opt.Forget, Rollback: true, To: opt.To}
	l.StartOptions = StartOptions{By: opt.By, Note: opt.Note, Skip: opt.Skip, AllowOutage: opt.AllowOutage, Rollout: opt.Rollout}
	l.RestoreData = opt.RestoreData
	if opt.Now && opt.RestoreData {
		return "", &Refusal{Kind: Invalid, Reason: reasons.BadRequest,
			Message: "data cannot be restored while an upgrade is running: it is not known yet which copy to use",
			Remedy:  "cancel the upgrade, and roll back with the data once it has ended"}
	}
	if no, _ := o.life.Stalled(); no != nil && o.fleet == nil { // a fleet continues without this member
		return "", no
	}
	if err := o.endHeldRollback(ctx, opt); err != nil {
		return "", err
	}
	if opt.Now {
		if run, err := o.rollbackNow(ctx, opt); run != "" || err != nil {
			return run, err
		}
	}
	return o.launch(ctx, l, func(v decide.View) (done bool, err error) {
		r := v.Run
		target := v.RollbackPlan()
		back := r.Kind == tracking.KindRollback
		repeated := r.Status == tracking.Working || r.Status == tracking.Finished && (opt.To == "" || opt.To == r.Archive.Version)
		switch {
		case back && opt.RestoreData && !r.Rules.RestoreData && repeated:
			return false, &Refusal{Kind: Conflict, Reason: reasons.RolledBack,
				Message: fmt.Sprintf("the rollback %s was started without the copy of the data", r.ID),
				Remedy:  "to restore a copy after it, run this command on the machine of each member: put-back --restore-data"}
		case back && r.Status == tracking.Working:
			return true, cmp.Or(requireTarget(opt.To, target.To), requireSameRollout(&r, opt.Rollout))
		case r.Status == tracking.Working:
			return false, &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
				Message: fmt.Sprintf("run %s is installing %s", r.ID, decide.Title(r.Archive)),
				Remedy:  "use rollback --now (\"now\": true), which cancels it first; or wait until it has ended"}
		case v.Committed():
			return false, &Refusal{Kind: Conflict, Reason: reasons.Committed,
				Message: fmt.Sprintf("the upgrade was committed%s at %s; no member keeps the previous binary", decide.By(r.CommittedBy), r.Committed.Format(time.RFC3339)),
				Remedy:  "build the older code as a newer release, and install that"}
		case back && repeated && v.AllOnTarget(opt.Forget):
			return true, nil
		case target.To == "" && len(target.ByName) > 0:
			return false, &Refusal{Kind: NotReady, Reason: reasons.NoPrevious,
				Message: "the only version to roll back to is " + target.ByName[0] + ", which was rolled back",
				Remedy:  "to return to it anyway, name it: rollback --to " + shellquote.Join(target.ByName[0])}
		case target.To == "":
			return false, o.refuseNoPrevious(ctx, &v, "no member keeps a version that ran on all of them before "+v.Local.Version)
		case opt.To == "" && v.LeadsForward(target.To):
			return false, &Refusal{Kind: Conflict, Reason: reasons.OtherTarget,
				Message: target.To + " is not older than the running version, and may be a release that was rolled back",
				Remedy:  "to install it anyway, name it: rollback --to " + shellquote.Join(target.To)}
		}
		return false, cmp.Or(requireTarget(opt.To, target.To), v.Unreadable(target.To))
	})
}

// endHeldRollback cancels a rollback that an alarm holds, if opt names the version that it was leaving.
func (o *Orchestrator) endHeldRollback(ctx context.Context, opt RollbackOptions) error {
	if opt.To == "" {
		return nil
	}
	if err := cmp.Or(precheck.ValidateSkip(opt.Skip), rollout.Validate(opt.Rollout)); err != nil {
		return err
	}
	return o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		if !v.HeldRollback() || opt.To != v.Run.From || opt.To == v.Run.Archive.Version {
			return nil, nil
		}
		r := v.Draft()
		r.Wish = tracking.Go
		r.CancelledBy = opt.By
		s := v.FailRun(r, "", reasons.Cancelled, "cancelled"+decide.By(opt.By))
		return &s.Run, nil
	})
}

// requireTarget returns a refusal if the caller has named a version, wanted, that differs from the rollback target to.
func requireTarget(wanted, to string) error {
	if wanted == "" || wanted == to {
		return nil
	}
	return &Refusal{Kind: Conflict, Reason: reasons.OtherTarget,
		Message: fmt.Sprintf("the rollback target is now %s, not %s", to, wanted),
		Remedy:  "look at the status, and try again if " + to + " is what you want"}
}

// refuseCancelling returns the refusal for a request that must wait until r has been cancelled.
func refuseCancelling(r *tracking.Run) *Refusal {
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
func (o *Orchestrator) newRollbackRun(v *decide.View) tracking.Run {
	to := v.RollbackPlan().To
	r := tracking.Run{Kind: tracking.KindRollback, From: v.VersionUndoneBy(to)}
	r.Archive = tracking.Archive{Product: o.started.Identity.Product, Version: to}
	// w is the journal's entry for the installation that a rollback of this machine would undo.
	last := v.Run
	w := o.started.Journal.Now().Target()
	switch {
	case !last.Started.IsZero() && v.RunVersion() == r.From && (r.From != to || last.Reason == ""):
		r.RollbackOf = last.Chain()
	case w != nil && string(w.New) == v.Local.Digest && v.Local.Version == r.From:
		r.RollbackOf = w.Run // the recorded run installed nothing that is still running
	}
	return r
}

// refuseNoPrevious returns the refusal for a rollback that has no target. The reason is more specific if the binary
// kept for a rollback is identical to the running one.
func (o *Orchestrator) refuseNoPrevious(ctx context.Context, v *decide.View, why string) *Refusal {
	no := &Refusal{Kind: NotReady, Reason: reasons.NoPrevious, Member: o.self,
		Message: "there is nothing to roll back to: " + why,
		Remedy:  "build the older code as a newer release, and install that"}
	if d, err := o.binaries.PreviousDigest(ctx); err == nil && string(d) == v.Local.Digest {
		no.Reason, no.Message = reasons.PreviousIsRunning, fmt.Sprintf("%s keeps only the running binary: %s", o.self, why)
	}
	return no
}

// checkRollback asks every reachable member whether it can perform the rollback r, before r is written to the record.
// It returns this member's result, and a refusal if a member that is not excluded cannot.
func (o *Orchestrator) checkRollback(ctx context.Context, v decide.View, r tracking.Run, l decide.Launch) (tracking.Checked, error) {
	var cannot []*Refusal
	var stuck error
	var others sync.WaitGroup
	others.Go(func() { cannot, stuck = o.peers.CheckRollback(ctx, v, r.Archive.Version, l) })
	own, no := o.checker.ForRollback(ctx, &v, &r, l.Skip)
	others.Wait()
	if no != nil {
		cannot = slices.Insert(cannot, 0, no)
	}
	return own, cmp.Or(v.CheckRollbackExclusions(cannot, l.Forget), stuck)
}

// requireVersions refuses a rollback if a failed upgrade seems to have reached no member, but a healthy member is
// missing from answers. That member may have restarted into the new version since its last report, which would change
// the rollback target. answers is nil if members cannot be queried.
func requireVersions(v *decide.View, answers map[string]PeerReport, excluded []string) error {
	r := v.Run
	if answers == nil || r.Kind == tracking.KindRollback || r.Status != tracking.Failed || v.AnyRuns(v.RunVersion()) {
		return nil
	}
	for _, m := range v.Without(excluded).Members {
		if id := string(m.ID); id != v.Self && m.Healthy && answers[id].Member == "" {
			return &Refusal{Kind: NotReady, Reason: reasons.MemberUnhealthy, Member: id,
				Message: id + " has not reported its version, which determines the rollback target",
				Remedy:  "try again; if this persists, check the log of " + id + ", and that the members reach each other"}
		}
	}
	return nil
}
