package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/swap"
)

// Rollback begins a run that goes back to the previous version, and returns its ID.
//
// All members go to the last version that ran on all of them before the present one.
// Releases that failed or were cancelled do not count. Members that run that version
// already are passed over. It is a run like any other: one member at a time, the leader
// last, and each program is on trial. It can begin after a run that has finished or
// failed, or when nothing is staged. An archive that is still there is removed.
//
// The error is a *Refusal, and nothing is changed, for the same reasons as with Start,
// and if
//
//	NoPrevious         no program is kept to go back to
//	PreviousIsRunning  the kept program is the one that runs
//	PreviousChanged    the kept file was changed
//	DataNotReadable    the kept program cannot read the data (Started.NoWayBack, Config.Readable)
//	Committed          the way back was given up
//
// If another member finds one of these, the run fails before any member is changed.
//
// If the rollback works already, or has finished and is not committed, Rollback returns
// its ID again. If it has failed, Rollback goes on with it, as Retry does. It also takes
// along a member that runs another version since then, for example one that was given up
// and is back.
//
// With Now, a running upgrade is cancelled first. The rollback begins by itself when that
// has ended, in whatever way, and has the ID that was returned. All of this is on record,
// so neither the caller nor this process has to stay. Asking again changes nothing.
func (o *Orchestrator) Rollback(ctx context.Context, opt RollbackOptions) (string, error) {
	l := decide.Launch{StartOptions: StartOptions{By: opt.By, Skip: opt.Skip, AllowOutage: opt.AllowOutage}, Forget: opt.Forget, Back: true}
	if opt.Now {
		if run, done, err := o.rollbackNow(ctx, opt); done || err != nil {
			return run, err
		}
	}
	return o.launch(ctx, l, func(v decide.View) (done bool, err error) {
		r := v.Run
		switch {
		case r.Kind == tracking.KindRollback && r.Status == tracking.Working:
			return true, nil
		case r.Kind == tracking.KindRollback && r.Status == tracking.Finished && r.Committed.IsZero():
			o.askOthers(ctx, v)
			return !v.Strayed(), nil // one that was away, or given up, has come back as it was
		case r.Status == tracking.Working:
			return false, &Refusal{Kind: Conflict, Reason: "RunInProgress", Message: fmt.Sprintf("run %s is installing %s", r.ID, decide.Title(r.Archive)),
				Remedy: "go back at once with rollback --now (\"now\": true), which cancels it first; or wait until it has ended"}
		case r.Status == tracking.Staging, r.Status == tracking.Staged:
			return false, &Refusal{Kind: Conflict, Reason: "AlreadyStaged", Message: fmt.Sprintf("%s is %s", decide.Title(r.Archive), r.Status),
				Remedy: "unstage it first"}
		case !r.Committed.IsZero():
			return false, &Refusal{Kind: Conflict, Reason: "Committed",
				Message: fmt.Sprintf("the way back was given up%s at %s; no member keeps the program from before", decide.By(r.CommittedBy), r.Committed.Format(time.RFC3339)),
				Remedy:  "build the older state as a newer release, and install that"}
		}
		return false, nil
	})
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

// undone is the run that a rollback begins from what v shows, and how this
// machine takes part in it.
func (o *Orchestrator) undone(ctx context.Context, v decide.View) (tracking.Run, error) {
	last, w := v.Run, o.journal().Target()
	if w != nil && string(w.New) != v.Local.Program {
		w = nil
	}
	r := tracking.Run{Kind: tracking.KindRollback, Archive: tracking.Archive{Product: o.started.Identity.Product}}
	brought := v.Brought()
	to, runs := v.BackTo(), v.AnyRuns(brought)
	switch {
	case last.Status == tracking.None && (last.Started.IsZero() || !runs):
		// Nothing is left of the last run, or it brought nothing: what runs now is undone.
		if w != nil {
			r.RollbackOf, to = w.Run, cmp.Or(to, w.OldVersion)
		}
		r.From = v.Local.Version
	case !runs:
		no := o.nothingKept(ctx, v, fmt.Sprintf("no member runs %s, which run %s was about", cmp.Or(brought, "the release"), last.ID))
		if to != "" {
			no.Remedy = fmt.Sprintf("leave it so; to go further back, to %s, remove that run with unstage first", to)
		}
		return r, no
	default:
		r.RollbackOf, r.From = last.Chain(), brought
		if w != nil && w.Run == r.RollbackOf {
			to = cmp.Or(to, w.OldVersion) // two builds may have one name
		}
	}
	if r.Archive.Version = to; to == "" {
		return r, o.nothingKept(ctx, v, "no version is known to have run on all members before "+v.Local.Version)
	}
	return r, nil
}

// nothingKept is the refusal where there is nothing to go back to.
func (o *Orchestrator) nothingKept(ctx context.Context, v decide.View, why string) *Refusal {
	no := &Refusal{Kind: NotReady, Reason: "NoPrevious", Member: o.self, Message: "there is nothing to go back to: " + why,
		Remedy: "build the older state as a newer release, and install that"}
	if d, err := o.previous(ctx); err == nil && string(d) == v.Local.Program {
		no.Reason, no.Message = "PreviousIsRunning", fmt.Sprintf("what %s keeps is what it runs: %s", o.self, why)
	}
	return no
}

// previous is the digest of the program that is kept beside the one that runs.
func (o *Orchestrator) previous(ctx context.Context) (archive.Digest, error) {
	return (&swap.Executable{Program: o.started.Program}).Previous(ctx)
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
		if err := o.recall(ctx, r.Archive.Version); err != nil {
			o.c.Logger.Warn("look for the program to go back to", "version", r.Archive.Version, "error", err)
		}
	}
	w, why := wayBackIn(o.journal(), r, archive.Digest(v.Local.Program), v.Local.Version)
	c := tracking.Checked{Run: r.ID, Target: v.Local.Program}
	var no *Refusal
	switch {
	case w != nil:
		c.Target, c.Version = string(w.Old), w.OldVersion
		if keys := o.revoked(); len(keys) > 0 {
			o.c.Logger.Warn("a rollback goes to a program that a key has signed which is not trusted any more", "version", w.OldVersion, "key", keys, "by", r.By)
		}
		no = o.mayGoBack(ctx, v, *w, skip)
	case why != "":
		no = o.noWay("NoPrevious", why, fmt.Sprintf("put %s in place on %s by hand and start it, then try again; or install a newer release, which brings all members to one version",
			r.Archive.Version, o.self))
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

// mayGoBack judges whether this machine can go the way w.
func (o *Orchestrator) mayGoBack(ctx context.Context, v decide.View, w journal.RollbackTarget, skip []string) *Refusal {
	forward := "build a newer release instead, and install that"
	switch d, err := o.previous(ctx); {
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
	if o.c.Readable != nil {
		ask, cancel := context.WithTimeoutCause(ctx, readableTime, fmt.Errorf("no answer within %v", readableTime))
		err := o.c.Readable(ask, w.OldVersion)
		cancel()
		if err != nil {
			no := o.noWay("DataNotReadable", fmt.Sprintf("has data that %s cannot read", w.OldVersion), forward)
			no.Err = err
			return no
		}
	}
	p := o.prereqs(nil, skip)
	p.Back = w.Old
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
