package turn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Hold takes the next step toward having a verified copy of the run's release on this member. If the member rejects the
// release or has lost it, that fails its turn, its checks or the run.
func (t *Turn) Hold(ctx context.Context, v *decide.View) error {
	why, err := t.Staging.Hold(ctx, v)
	switch {
	case why == nil:
		return err
	case v.Run.Turn(t.Self) != nil:
		return t.fail(ctx, v, why.Reason, why.Text)
	case v.Standalone():
		return t.Apply(ctx, v, v.FailRun(v.Draft(), t.Self, why.Reason, t.Self+" "+why.Text))
	case t.Staging.Reject(ctx, v, *why): // the failed check ends a run in progress
		if v.Run.Kind == tracking.KindRollback { // a rollback continues without this member
			why.Reason = reasons.NoPrevious
		}
		t.c.Checker.SetResult(tracking.Checked{Run: v.Run.ID, Reason: why.Reason, Text: why.Text})
	default:
		// This member already runs the release, so it passes without the archive.
		t.c.Checker.SetResult(tracking.Checked{Run: v.Run.ID, Target: v.Local.Digest, Waves: true})
	}
	return nil
}

// Check checks this machine for the run, unless the request that started it has done so, and
// reports the result.
func (t *Turn) Check(ctx context.Context, v *decide.View) error {
	checker := t.c.Checker
	switch {
	case checker.result(v.Run.ID) != nil:
	case v.Run.Kind == tracking.KindRollback:
		if err := t.c.Trial.endForRollback(ctx, v); err != nil {
			return err
		}
		result, no := checker.checkRollback(ctx, v, v.Run, v.Run.Overrides)
		if no != nil {
			checker.keepProbeOutput(v.Run.ID, no.Checks)
		}
		// Without a result, the archive of the rollback target must be fetched before the checks can finish.
		if result.Run == "" {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.fetchFor = v.Run.ID
			return nil
		}
		checker.SetResult(result)
	default:
		checker.SetResult(checker.checkUpgrade(ctx, v))
	}
	return t.Report(ctx, *v)
}

// Prepare records the turn in the journal, and writes the new binary next to the running one. It then marks the turn as
// prepared in the record, or as failed.
func (t *Turn) Prepare(ctx context.Context, v *decide.View) error {
	own, rel := *v.Run.Turn(t.Self), t.Release()
	rollback := v.Run.Kind == tracking.KindRollback
	target := archive.Digest(own.Digest)
	usesPrevious := rollback && !t.c.Checker.usesArchive(*v)
	if j := t.journal(); !usesPrevious && !(j.Run == v.Run.ID && j.Admitted) {
		var no *api.Refusal
		if errors.As(t.Trust.Admit(&v.Run, rel), &no) {
			return t.fail(ctx, v, no.Reason, staging.NotAccepted+no.Message)
		}
	}
	var unready error
	if health.Waives(v.Run) { // in any other run, the loop has just checked readiness
		unready = t.Health.Ready(ctx)
	}
	if usesPrevious {
		defer t.Binaries.HoldTarget()()
		t.selectCheckedTarget(ctx, v)
	}

	// Do this before locking the journal: it queries the cluster, which may query this member.
	rules := t.c.Trial.nextRules(usesPrevious)
	skipped := t.c.Checker.skipped(v.Run.Overrides)
	routes := t.Canary.Routes()
	var predecessor journal.Predecessor
	if !rollback {
		predecessor = t.NextUpgrade.Result(rel.Release(), skipped)
	}
	err := t.editJournal(func(j *journal.Journal) {
		*j = j.Closed()
		j.EndCommit()
		j.NoteObserver(v.Local.Version, routes)
		if j.Bake.Failed != "" {
			j.Bake = journal.Bake{}
		}
		j.Phase, j.Run, j.Origin, j.Attempt = journal.PhaseClaimed, v.Run.ID, v.Run.Origin, own.Attempt
		j.Old = archive.Digest(v.Local.Digest)
		j.OldVersion = v.Local.Version
		j.OldFile = binfile.StampOf(binfile.Info(t.Started.Program))
		j.New, j.NewVersion = target, v.TargetVersion(t.Self)
		if !usesPrevious {
			j.Counter, j.NewSigned = rel.Release().Manifest.Counter, !rel.Release().Unsigned
			j.Install(j.New, rel.Release().SignedBy)
		}
		j.Admitted, j.FromArchive, j.Companions = !usesPrevious, rollback && !usesPrevious, t.Binaries.Companions()
		j.KeepsCopies, j.CopyOptional, j.Predecessor = true, slices.Contains(skipped, precheck.DataCopy), predecessor
		j.Back = usesPrevious
		j.Guard = rules
		j.Trouble = journal.ManualInstall
		j.WasReady = unready == nil
	})
	var notes []string
	if err == nil {
		notes, err = t.prepareFiles(ctx, v, rel, rules)
	}
	replaced := false
	changed := errors.Is(err, swap.ErrChanged) // the running binary was replaced meanwhile
	if err == nil || changed {
		var readErr error
		// Remember the file that the new binary will replace. replaced is true if it was installed manually.
		if replaced, readErr = t.Binaries.NoteDisplaced(ctx, target); readErr != nil {
			err = errors.Join(err, readErr)
			changed = false
		}
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return err
	case replaced:
		return t.Apply(ctx, v, t.failForManualInstall(v, own))
	case changed:
		return t.Apply(ctx, v, v.RetryTurn(own, "its binary was replaced manually while the new one was being prepared"))
	case errors.Is(err, syscall.ENOSPC):
		return t.fail(ctx, v, reasons.NoSpace, "has too little free space for the new binary: "+err.Error())
	case err != nil:
		return t.fail(ctx, v, reasons.PrepareFailed, "could not prepare the new binary: "+err.Error())
	}
	if unready != nil {
		notes = append(notes, fmt.Sprintf("was already not ready: %v; the new binary need not be ready either", unready))
	}
	var warning string
	if unused, warns := t.c.Checker.machineFor(ctx, rel, nil).Unused(); warns && !usesPrevious {
		warning = unused
	} else if unused != "" && !usesPrevious {
		notes = append(notes, unused)
	}
	return t.applyAfterWork(ctx, *v, func(v decide.View) decide.Step {
		s := v.TurnStep(t.Self, tracking.Prepared, fmt.Sprintf("prepared %s -> %s", v.Local.Version, v.TargetVersion(t.Self)), nil)
		for _, note := range notes {
			s.Run.Add(v.Now, t.Self, "member.note", note)
		}
		if warning != "" {
			s.Run.Add(v.Now, t.Self, decide.LineWarning, warning)
		}
		return s
	})
}

// selectCheckedTarget makes the target of the rollback the previous binary, which may have changed since this member's
// check. The caller holds the target.
func (t *Turn) selectCheckedTarget(ctx context.Context, v *decide.View) {
	version := v.TargetVersion(t.Self)
	if t.Binaries.PreviousVersion() == version {
		return
	}
	t.c.Checker.selectTarget(ctx, v, version)
	t.Binaries.KeepBoth(ctx, archive.Digest(v.Local.Digest))
}

// prepareFiles places the binary to install next to the running one: the previous binary for a rollback to it, and
// otherwise that of rel. It also prepares the capture of that binary's output and the backup of the data. rules are the
// limits of the coming trial, or nil. It returns notes for the run's event log.
func (t *Turn) prepareFiles(ctx context.Context, v *decide.View, rel archive.Verified, rules *journal.Guard) ([]string, error) {
	var p swap.Prepared
	var err error
	if t.journal().Back {
		p, err = t.Binaries.PrepareRollback(ctx)
	} else {
		p, err = t.Binaries.Prepare(ctx, rel)
	}
	if err != nil {
		return nil, err
	}
	if want := v.Run.Turn(t.Self).Digest; string(p.Program) != want {
		return nil, fmt.Errorf("prepared %s, but this run installs %s", p.Program, want)
	}

	// Older library versions need the arguments, not their hash.
	next := t.Started.Binary(p.Path, p.Program)
	knowsHash, _ := next.Supports(features.ArgsSum)
	if rules != nil && !knowsHash {
		withArgs := *rules
		withArgs.Args = t.Started.Start.Args
		if err := t.editJournal(func(j *journal.Journal) { j.Guard = &withArgs }); err != nil {
			return nil, err
		}
	}
	if t.Started.Booted {
		t.trace().Create(next)
		t.traceRemoved = false
	}
	notes, err := t.Data.prepareCopies(v, next)
	return append(p.Notes, notes...), err
}

// checkManualInstall detects whether the installed binary was replaced manually since Prepare. If so, it returns a step
// that fails the turn, or that begins it again if the file is the binary of this run. Otherwise it returns the zero
// step.
func (t *Turn) checkManualInstall(ctx context.Context, v *decide.View) decide.Step {
	if !t.Binaries.ChangedSincePrepare() {
		return decide.Step{}
	}
	own := *v.Run.Turn(t.Self)
	if t.Binaries.Installed(ctx, archive.Digest(own.Digest)) {
		t.Undrain()
		return v.RetryTurn(own, "the binary of this run was installed manually")
	}
	return t.failForManualInstall(v, own)
}

// failForManualInstall returns the step that fails the turn own because the installed binary was replaced or removed
// externally.
func (t *Turn) failForManualInstall(v *decide.View, own tracking.Turn) decide.Step {
	return v.FailTurn(own, reasons.WrongDigest, fmt.Sprintf("still runs %s, and %s was replaced or removed externally "+
		"during this run; the file on disk stays, and the next start runs it", v.Local.Version, t.Started.Program.Path))
}
