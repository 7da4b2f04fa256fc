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
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Rollback begins a run that goes back to the previous version, and returns its ID.
//
// All members go to the last version that ran on all of them before the present one;
// Status.Rollback names it. Releases that failed, were cancelled or are only staged do not
// count. Members that run that version already are passed over. It is a run like any other:
// one member at a time or in waves, the leader last, and each program is on trial. An archive that is
// still there is removed.
//
// In a fleet, a member that does not keep that binary installs its archive. A release that was rolled back, or that
// is newer than what runs (StatusRollback.Forward), is a target only if To names it.
//
// The error is a *Refusal, and nothing is changed, for the same reasons as with Start,
// and if
//
//	NoPrevious         no program is kept to go back to
//	PreviousIsRunning  the kept program is the one that runs
//	PreviousChanged    the kept file was changed
//	DataNotReadable    the kept program cannot read the data (Started.NoWayBack, Config.Readable)
//	Committed          the way back was given up
//	OtherTarget        the rollback would go to another version than To, or forward without To
//	NoCopy             RestoreData is set, and there is no copy of the data for the kept program
//	DataReplicated     RestoreData is set in a cluster over raft
//
// Every member is asked first, and the refusal names the one that cannot go back. With Forget
// the rollback goes on without it. A member with an earlier version checks its files and data
// only once the run has begun: then the run fails before any member is changed.
//
// If the rollback works already, or has finished and is not committed, Rollback returns
// its ID again, unless To names an older version that is still kept. If it has failed, Rollback
// goes on with it, as Retry does. It also takes along a member that runs another version since
// then, for example one that was given up and is back.
//
// If there is a rollback target, a rolling restart is cancelled before the members are checked. Rollback waits up to
// 40 seconds for a member that is restarting.
//
// With Now, a running upgrade is cancelled first. The rollback begins by itself when that
// has ended, in whatever way, and has the ID that was returned. All of this is on record,
// so neither the caller nor this process has to stay. Asking again changes nothing.
func (o *Orchestrator) Rollback(ctx context.Context, opt RollbackOptions) (string, error) {
	l := decide.Launch{Forget: opt.Forget, Back: true, To: opt.To}
	l.StartOptions = StartOptions{By: opt.By, Note: opt.Note, Skip: opt.Skip, AllowOutage: opt.AllowOutage, Rollout: opt.Rollout}
	if l.RestoreData = opt.RestoreData; opt.Now && opt.RestoreData {
		return "", &Refusal{Kind: Invalid, Reason: reasons.BadRequest,
			Message: "data cannot be restored while an upgrade is running: it is not known yet which copy to use",
			Remedy:  "cancel the upgrade, and roll back with the data once it has ended"}
	}
	if no, _ := o.life.Stalled(); no != nil && o.fleet == nil { // a fleet goes on without this member
		return "", no
	}
	if opt.Now {
		if run, err := o.rollbackNow(ctx, opt); run != "" || err != nil {
			return run, err
		}
	}
	return o.launch(ctx, l, func(v decide.View) (done bool, err error) {
		r, target := v.Run, v.WayBack()
		back := r.Kind == tracking.KindRollback
		repeated := r.Status == tracking.Working || r.Status == tracking.Finished && (opt.To == "" || opt.To == r.Archive.Version)
		switch {
		case back && opt.RestoreData && !r.Rules.RestoreData && repeated:
			return false, &Refusal{Kind: Conflict, Reason: reasons.RolledBack,
				Message: fmt.Sprintf("the rollback %s was started without the copy of the data", r.ID),
				Remedy:  "to restore a copy after it, run this command on the machine of each member: put-back --restore-data"}
		case back && r.Status == tracking.Working:
			return true, cmp.Or(requireTarget(opt.To, target.To), requireSameRollout(r, opt.Rollout))
		case r.Status == tracking.Working:
			return false, &Refusal{Kind: Conflict, Reason: reasons.RunInProgress,
				Message: fmt.Sprintf("run %s is installing %s", r.ID, decide.Title(r.Archive)),
				Remedy:  "use rollback --now (\"now\": true), which cancels it first; or wait until it has ended"}
		case v.Committed():
			return false, &Refusal{Kind: Conflict, Reason: reasons.Committed,
				Message: fmt.Sprintf("the upgrade was committed%s at %s; no member keeps the previous binary", decide.By(r.CommittedBy), r.Committed.Format(time.RFC3339)),
				Remedy:  "build the older code as a newer release, and install that"}
		case back && repeated && v.AllBack(opt.Forget):
			return true, nil
		case target.To == "" && len(target.ByName) > 0:
			return false, &Refusal{Kind: NotReady, Reason: reasons.NoPrevious,
				Message: "the only version to roll back to is " + target.ByName[0] + ", which was rolled back",
				Remedy:  "to return to it anyway, name it: rollback --to " + shellquote.Join(target.ByName[0])}
		case target.To == "":
			return false, o.refuseNoPrevious(ctx, v, "no member keeps a version that ran on all of them before "+v.Local.Version)
		case opt.To == "" && v.LeadsForward(target.To):
			return false, &Refusal{Kind: Conflict, Reason: reasons.OtherTarget,
				Message: target.To + " is not older than the running version, and may be a release that was rolled back",
				Remedy:  "to install it anyway, name it: rollback --to " + shellquote.Join(target.To)}
		}
		return false, cmp.Or(requireTarget(opt.To, target.To), v.Unreadable(target.To))
	})
}

// requireTarget refuses a rollback that goes to another version than the caller wants.
func requireTarget(wanted, to string) error {
	if wanted == "" || wanted == to {
		return nil
	}
	return &Refusal{Kind: Conflict, Reason: reasons.OtherTarget,
		Message: fmt.Sprintf("the rollback target is now %s, not %s", to, wanted),
		Remedy:  "look at the status, and try again if " + to + " is what you want"}
}

func refuseCancelling(r tracking.Run) *Refusal {
	no := &Refusal{Kind: Conflict, Reason: reasons.Cancelling,
		Message: fmt.Sprintf("run %s is being cancelled%s", r.ID, decide.By(r.CancelledBy)),
		Remedy:  "wait until it is removed, and then try again"}
	if r.GoesBack() {
		no.Message += fmt.Sprintf("; then all roll back to %s%s", r.Back.To, decide.By(r.Back.By))
		no.Remedy = "wait until that is done, and then try again"
	}
	return no
}

// newRollbackRun is the rollback that begins from what v shows.
func (o *Orchestrator) newRollbackRun(v decide.View) tracking.Run {
	to := v.WayBack().To
	r := tracking.Run{Kind: tracking.KindRollback, From: v.Undone(to)}
	r.Archive = tracking.Archive{Product: o.started.Identity.Product, Version: to}
	last, w := v.Run, o.started.Ledger.Now().Target()
	switch {
	case !last.Started.IsZero() && v.Brought() == r.From && (r.From != to || last.Reason == ""):
		r.RollbackOf = last.Chain()
	case w != nil && string(w.New) == v.Local.Program && v.Local.Version == r.From:
		r.RollbackOf = w.Run // the run on record brought nothing that still runs
	}
	return r
}

// refuseNoPrevious is the refusal where there is nothing to go back to.
func (o *Orchestrator) refuseNoPrevious(ctx context.Context, v decide.View, why string) *Refusal {
	no := &Refusal{Kind: NotReady, Reason: reasons.NoPrevious, Member: o.self,
		Message: "there is nothing to roll back to: " + why,
		Remedy:  "build the older code as a newer release, and install that"}
	if d, err := o.binaries.PreviousDigest(ctx); err == nil && string(d) == v.Local.Program {
		no.Reason, no.Message = reasons.PreviousIsRunning, fmt.Sprintf("%s keeps only the running binary: %s", o.self, why)
	}
	return no
}

// checkRollback has every member that answers check whether it can take part in the rollback
// r, before that is on record. It returns the result of this member.
func (o *Orchestrator) checkRollback(ctx context.Context, v decide.View, r tracking.Run, l decide.Launch) (tracking.Checked, error) {
	var cannot []*Refusal
	var stuck error
	var others sync.WaitGroup
	others.Go(func() { cannot, stuck = o.peers.CheckRollback(ctx, v, r.Archive.Version, l) })
	own, no := o.checker.ForRollback(ctx, v, r, l.Skip)
	others.Wait()
	if no != nil {
		cannot = slices.Insert(cannot, 0, no)
	}
	return own, cmp.Or(v.Leavable(cannot, l.Forget), stuck)
}

// requireVersions refuses to roll back past an upgrade that seems to have reached nobody, while a member
// has not just said what it runs: it may have restarted after its last report. answers is nil if
// members cannot be asked.
func requireVersions(v decide.View, answers map[string]PeerReport, excluded []string) error {
	r := v.Run
	if answers == nil || r.Kind == tracking.KindRollback || r.Status != tracking.Failed || v.AnyRuns(v.Brought()) {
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
