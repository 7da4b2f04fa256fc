package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
)

// Rollback begins a run that goes back to the previous version, and returns its ID.
//
// All members go to the last version that ran on all of them before the present one;
// Status.Rollback names it. Releases that failed, were cancelled or are only staged do not
// count. Members that run that version already are passed over. It is a run like any other:
// one member at a time, the leader last, and each program is on trial. An archive that is
// still there is removed.
//
// The error is a *Refusal, and nothing is changed, for the same reasons as with Start,
// and if
//
//	NoPrevious         no program is kept to go back to
//	PreviousIsRunning  the kept program is the one that runs
//	PreviousChanged    the kept file was changed
//	DataNotReadable    the kept program cannot read the data (Started.NoWayBack, Config.Readable)
//	Committed          the way back was given up
//	OtherTarget        the rollback would go to another version than To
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
// With Now, a running upgrade is cancelled first. The rollback begins by itself when that
// has ended, in whatever way, and has the ID that was returned. All of this is on record,
// so neither the caller nor this process has to stay. Asking again changes nothing.
func (o *Orchestrator) Rollback(ctx context.Context, opt RollbackOptions) (string, error) {
	l := decide.Launch{StartOptions: StartOptions{By: opt.By, Skip: opt.Skip, AllowOutage: opt.AllowOutage}, Forget: opt.Forget, Back: true}
	if l.RestoreData = opt.RestoreData; opt.Now && opt.RestoreData {
		return "", &Refusal{Kind: Invalid, Reason: "BadRequest",
			Message: "data are not restored while an upgrade works: which copy that would be is not known yet",
			Remedy:  "cancel the upgrade with unstage, and go back with the data once it has ended"}
	}
	if opt.Now {
		if run, err := o.rollbackNow(ctx, opt); run != "" || err != nil {
			return run, err
		}
	}
	return o.launch(ctx, l, func(v decide.View) (done bool, err error) {
		r, way := v.Run, v.WayBack()
		back := r.Kind == tracking.KindRollback
		repeated := r.Status == tracking.Working || r.Status == tracking.Finished && (opt.To == "" || opt.To == r.Archive.Version)
		switch {
		case back && opt.RestoreData && !r.Rules.RestoreData && repeated:
			return false, &Refusal{Kind: Conflict, Reason: "RolledBack",
				Message: fmt.Sprintf("the rollback %s was started without the copy of the data", r.ID),
				Remedy:  "to restore a copy after it, give this command on the machine of each member: put-back --restore-data"}
		case back && r.Status == tracking.Working:
			return true, otherTarget(opt.To, way.To)
		case r.Status == tracking.Working:
			return false, &Refusal{Kind: Conflict, Reason: "RunInProgress", Message: fmt.Sprintf("run %s is installing %s", r.ID, decide.Title(r.Archive)),
				Remedy: "go back at once with rollback --now (\"now\": true), which cancels it first; or wait until it has ended"}
		case v.Committed():
			return false, &Refusal{Kind: Conflict, Reason: "Committed",
				Message: fmt.Sprintf("the way back was given up%s at %s; no member keeps the program from before", decide.By(r.CommittedBy), r.Committed.Format(time.RFC3339)),
				Remedy:  "build the older state as a newer release, and install that"}
		case back && repeated && v.AllBack(opt.Forget):
			return true, nil
		case way.To == "":
			return false, o.nothingKept(ctx, v, "no member keeps a version that ran on all of them before "+v.Local.Version)
		}
		return false, otherTarget(opt.To, way.To)
	})
}

// otherTarget refuses a rollback that goes to another version than the caller wants.
func otherTarget(wanted, to string) error {
	if wanted == "" || wanted == to {
		return nil
	}
	return &Refusal{Kind: Conflict, Reason: "OtherTarget", Message: fmt.Sprintf("a rollback goes to %s now, and not to %s", to, wanted),
		Remedy: "look at the status, and ask again if " + to + " is what you want"}
}

func cancelling(r tracking.Run) *Refusal {
	no := &Refusal{Kind: Conflict, Reason: "Cancelling", Message: fmt.Sprintf("run %s is being cancelled%s", r.ID, decide.By(r.CancelledBy)),
		Remedy: "wait until it is gone, and then try again"}
	if r.GoesBack() {
		no.Message += fmt.Sprintf("; then all go back to %s%s", r.Back.To, decide.By(r.Back.By))
		no.Remedy = "wait until that is done, and then try again"
	}
	return no
}

// undone is the rollback that begins from what v shows.
func (o *Orchestrator) undone(v decide.View) tracking.Run {
	to := v.WayBack().To
	r := tracking.Run{Kind: tracking.KindRollback, From: v.Undone(to)}
	r.Archive = tracking.Archive{Product: o.started.Identity.Product, Version: to}
	last, w := v.Run, o.journal().Target()
	switch {
	case !last.Started.IsZero() && v.Brought() == r.From && (r.From != to || last.Reason == ""):
		r.RollbackOf = last.Chain()
	case w != nil && string(w.New) == v.Local.Program && v.Local.Version == r.From:
		r.RollbackOf = w.Run // the run on record brought nothing that still runs
	}
	return r
}

// nothingKept is the refusal where there is nothing to go back to.
func (o *Orchestrator) nothingKept(ctx context.Context, v decide.View, why string) *Refusal {
	no := &Refusal{Kind: NotReady, Reason: "NoPrevious", Member: o.self, Message: "there is nothing to go back to: " + why,
		Remedy: "build the older state as a newer release, and install that"}
	if d, err := o.binaries.PreviousDigest(ctx); err == nil && string(d) == v.Local.Program {
		no.Reason, no.Message = "PreviousIsRunning", fmt.Sprintf("what %s keeps is what it runs: %s", o.self, why)
	}
	return no
}

// wayBackIn says where a member goes in the rollback r that runs program, of version,
// and has the journal j: to the program of the way; nowhere if that is nil, since it is
// there already; or why it cannot.
func wayBackIn(j journal.Journal, r tracking.Run, program archive.Digest, version string) (*journal.RollbackTarget, string) {
	w, to := j.Target(), r.Archive.Version
	if w != nil && w.New != program {
		w = nil
	}
	switch {
	case w != nil && w.OldVersion == to && (version != to || w.Run == r.RollbackOf): // two builds may have one name
		return w, ""
	case version == to:
		return nil, ""
	case w == nil:
		return nil, fmt.Sprintf("runs %s, and does not keep %s", version, to)
	}
	return nil, fmt.Sprintf("runs %s and keeps %s, and not %s", version, w.OldVersion, to)
}

// wayBack is the part of this machine in the rollback r, looked at before anybody
// is touched. A refusal is in the result.
func (o *Orchestrator) wayBack(ctx context.Context, v decide.View, r tracking.Run, skip []string) (tracking.Checked, *Refusal) {
	if v.Local.Version != r.Archive.Version && o.journal().Idle() {
		if err := o.binaries.SelectTarget(ctx, r.Archive.Version, archive.Digest(v.Local.Program)); err != nil {
			o.c.Logger.Warn("look for the program to go back to", "version", r.Archive.Version, "error", err)
		}
	}
	w, why := wayBackIn(o.journal(), r, archive.Digest(v.Local.Program), v.Local.Version)
	c := tracking.Checked{Run: r.ID, Target: v.Local.Program}
	var no *Refusal
	switch {
	case w != nil:
		c.Target, c.Version = string(w.Old), w.OldVersion
		if keys := o.trust.Revoked(); len(keys) > 0 {
			o.c.Logger.Warn("a rollback goes to a program that a key has signed which is not trusted any more", "version", w.OldVersion, "key", keys, "by", r.By)
		}
		no = o.mayGoBack(ctx, v, *w, skip, r.Rules.RestoreData)
	case why != "":
		no = o.noWay("NoPrevious", why, decide.ByHandOrForward(o.self, r.Archive.Version))
	}
	if no != nil {
		c.Reason, c.Text, c.Check = no.Reason, no.Message, onlyCheck(no)
		if no.Err != nil { // the record takes no cause
			c.Text += ": " + no.Err.Error()
		}
	}
	return c, no
}

// noWay is a refusal by this machine.
func (o *Orchestrator) noWay(reason, why, remedy string) *Refusal {
	return &Refusal{Kind: NotReady, Reason: reason, Member: o.self, Message: o.self + " " + why, Remedy: remedy}
}

// readableTime bounds a call of the hooks about the data of the host.
const readableTime = 10 * time.Second

// mayGoBack judges whether this machine can go the way w; with restore, together with the copy of its data.
func (o *Orchestrator) mayGoBack(ctx context.Context, v decide.View, w journal.RollbackTarget, skip []string, restore bool) *Refusal {
	forward := "build a newer release instead, and install that"
	switch d, err := o.binaries.PreviousDigest(ctx); {
	case errors.Is(err, fs.ErrNotExist):
		return o.noWay("NoPrevious", "does not keep "+w.OldVersion+" any more", forward)
	case err != nil:
		return o.noWay("PreviousChanged", "cannot read the program from before: "+err.Error(), "see what lies at "+o.started.Program.PreviousPath())
	case string(d) == v.Local.Program:
		return o.noWay("PreviousIsRunning", "keeps what it runs, "+v.Local.Version+", and not "+w.OldVersion, forward)
	case d != w.Old:
		return o.noWay("PreviousChanged", fmt.Sprintf("keeps something else than %s: %s has %s, not %s", w.OldVersion, o.started.Program.PreviousPath(), d, w.Old),
			"find out who changed it; "+forward)
	}
	if w.Shut {
		return o.noWay("DataNotReadable", fmt.Sprintf("has data that %s cannot read any more, says %s", w.OldVersion, w.NewVersion), forward)
	}
	if restore {
		if no := o.data.mayRestore(v, w.OldVersion, o.c.Restart.Overlaps); no != nil {
			return no
		}
	} else if o.c.Readable != nil {
		ask, cancel := wait.Within(ctx, readableTime)
		err := o.c.Readable(ask, w.OldVersion)
		cancel()
		if err != nil {
			no := o.noWay("DataNotReadable", fmt.Sprintf("has data that %s cannot read", w.OldVersion), forward)
			if no.Err = err; o.data.mayRestore(v, w.OldVersion, false) == nil {
				no.Remedy = "go back with the copy of the data, and put aside what was written since: rollback --restore-data; or " + forward
			}
			return no
		}
	}
	p := o.prereqs(nil, skip)
	p.Back = w.Old
	if o.data != nil {
		p.Earlier = o.data.keptIsEarlier
	}
	if restore { // it may have failed for the data
		p.Failed = nil
	}
	p.Probe = func(ctx context.Context) error {
		a, err := guard.AskAsServer(ctx, o.started.Start, o.started.Program.PreviousPath(), o.c.ProbeTimeout)
		if err != nil {
			return err
		}
		return guard.Returns(a, o.started.Identity.Product, w.OldVersion)
	}
	var no *Refusal
	errors.As(precheck.Refuse(o.judge(ctx, p)), &no)
	return no
}
