package turn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A preparation holds what the steps of Prepare know about the turn.
type preparation struct {
	own          tracking.Turn    // this member's turn
	release      archive.Verified // the release to install, unless usesPrevious is set
	usesPrevious bool             // the turn rolls back to the previous binary, and needs no archive
	unready      error            // why the running binary is not ready, in a run that waives readiness
}

// Prepare records the turn in the journal, and writes the new binary next to the running one. It then marks the turn as
// prepared in the record, or as failed.
func (t *Turn) Prepare(ctx context.Context, v *decide.View) error {
	// A rollback installs the previous binary (usesPrevious), unless this member has to take it from an archive.
	prep := &preparation{
		own:          *v.Run.Turn(t.Self),
		release:      t.Release(),
		usesPrevious: v.Run.Kind == tracking.KindRollback && !t.c.Checker.usesArchive(*v),
	}

	// A release from an archive must pass this member's trust policy, but only once in a run.
	admittedEarlier := t.admittedEarlierInRun(v)
	if !prep.usesPrevious && !admittedEarlier {
		if refusal, ok := errors.AsType[*api.Refusal](t.Trust.Admit(&v.Run, prep.release)); ok {
			return t.fail(ctx, v, refusal.Reason, staging.NotAccepted+refusal.Message)
		}
	}

	// If the run waives readiness, the application may be unready now, so note that. In any other run, the loop has
	// just checked that it is ready.
	if health.Waives(v.Run) {
		prep.unready = t.Health.Ready(ctx)
	}

	if prep.usesPrevious {
		releaseTarget := t.Binaries.HoldTarget()
		defer releaseTarget()
		t.selectCheckedTarget(ctx, v)
	}

	notes, err := t.prepareOnDisk(ctx, v, prep)
	return t.finishPrepare(ctx, v, prep, notes, err)
}

// admittedEarlierInRun reports whether the journal shows that the release was valid when the run in v began. Such a
// release need not be admitted again.
func (t *Turn) admittedEarlierInRun(v *decide.View) bool {
	saved := t.journal()
	return saved.Run == v.Run.ID && saved.Admitted
}

// prepareOnDisk records the turn in the journal, and then writes its files. It returns notes for the run's event log.
func (t *Turn) prepareOnDisk(ctx context.Context, v *decide.View, prep *preparation) (notes []string, err error) {
	// Do this before locking the journal: it queries the cluster, which may query this member.
	rules := t.c.Trial.nextRules(prep.usesPrevious)

	if err := t.claimInJournal(ctx, v, prep, rules); err != nil {
		return nil, err
	}
	return t.prepareFiles(ctx, v, prep.release)
}

// claimInJournal closes the last turn in the journal, and begins this one. rules are the limits of the coming trial, or
// nil.
func (t *Turn) claimInJournal(ctx context.Context, v *decide.View, prep *preparation, rules *journal.Guard) error {
	rollback := v.Run.Kind == tracking.KindRollback
	release := prep.release.Release()
	skipped := t.c.Checker.skipped(v.Run.Overrides)
	routes := t.Canary.Routes()
	databases := t.Data.listDatabases(ctx, v)
	vouched := rollback && t.Data.confirmsReadable() // the check of the rollback has asked the hook
	var predecessor journal.Predecessor
	if !rollback {
		predecessor = t.NextUpgrade.Result(release, skipped)
	}

	return t.editJournal(func(j *journal.Journal) {
		// Close what earlier turns have left.
		*j = j.Closed()
		j.EndCommit()
		j.NoteObserver(v.Local.Version, routes)
		if j.Bake.Failed != "" { // the last observation has ended in a rollback
			j.Bake = journal.Bake{}
		}

		// Identify this turn.
		j.Phase = journal.PhaseClaimed
		j.Run = v.Run.ID
		j.Origin = v.Run.Origin
		j.Attempt = prep.own.Attempt

		// Describe the running binary.
		j.Old = archive.Digest(v.Local.Digest)
		j.OldVersion = v.Local.Version
		j.OldFile = binfile.StampOf(binfile.Info(t.Started.Program))
		j.WasReady = prep.unready == nil
		j.Predecessor = predecessor

		// Describe the binary to install, and where it comes from.
		j.New = archive.Digest(prep.own.Digest)
		j.NewVersion = v.TargetVersion(t.Self)
		j.Companions = t.Binaries.Companions()
		j.Back = prep.usesPrevious
		j.FromArchive = rollback && !prep.usesPrevious
		j.Admitted = !prep.usesPrevious
		if !prep.usesPrevious {
			j.Counter = release.Manifest.Counter
			j.NewSigned = !release.Unsigned
			j.Install(j.New, release.SignedBy)
		}

		// Set the rules for its start and its trial.
		j.CopyOptional = slices.Contains(skipped, precheck.DataCopy)
		j.Guard = rules
		j.Databases = databases
		j.VouchedFor = ""
		if vouched {
			j.VouchedFor = j.NewVersion
		}
		compat.Journal(j)
	})
}

// finishPrepare records in this member's turn how the preparation has ended: prepared, failed, or to be retried. err is
// the error from writing the files, and notes are lines for the run's event log.
func (t *Turn) finishPrepare(ctx context.Context, v *decide.View, prep *preparation, notes []string, err error) error {
	// ErrChanged means that the installed binary was replaced during the preparation, which may be harmless.
	if err == nil || errors.Is(err, swap.ErrChanged) {
		return t.finishAfterInspection(ctx, v, prep, notes, err)
	}
	if ctx.Err() != nil { // a shutdown does not fail the turn
		return err
	}
	return t.failPreparation(ctx, v, err)
}

// finishAfterInspection ends a preparation according to the installed file that the new binary is to replace. err is
// nil, or reports that this file was replaced during the preparation. notes are lines for the run's event log.
func (t *Turn) finishAfterInspection(ctx context.Context, v *decide.View, prep *preparation, notes []string,
	err error) error {
	manualInstall, readErr := t.Binaries.NoteDisplaced(ctx, archive.Digest(prep.own.Digest))
	if readErr != nil {
		err = errors.Join(err, readErr)
	}

	switch {
	case err != nil && ctx.Err() != nil: // a shutdown does not fail the turn
		return err
	case manualInstall:
		return t.Apply(ctx, v, t.failForManualInstall(v, prep.own))
	case readErr != nil:
		return t.failPreparation(ctx, v, err)
	case err != nil: // the file was replaced, but only by a copy of the running or the new binary
		const text = "its binary was replaced manually while the new one was being prepared"
		return t.Apply(ctx, v, v.RetryTurn(prep.own, text))
	}
	return t.markPrepared(ctx, v, prep, notes)
}

// failPreparation fails this member's turn, because cause has kept it from preparing the new binary.
func (t *Turn) failPreparation(ctx context.Context, v *decide.View, cause error) error {
	if errors.Is(cause, syscall.ENOSPC) {
		return t.fail(ctx, v, reasons.NoSpace, "has too little free space for the new binary: "+cause.Error())
	}
	return t.fail(ctx, v, reasons.PrepareFailed, "could not prepare the new binary: "+cause.Error())
}

// markPrepared marks this member's turn as prepared in the record, and adds notes to the run's event log.
func (t *Turn) markPrepared(ctx context.Context, v *decide.View, prep *preparation, notes []string) error {
	if prep.unready != nil {
		note := fmt.Sprintf("was already not ready: %v; the new binary need not be ready either", prep.unready)
		notes = append(notes, note)
	}

	// Mention the files of the archive that are not installed.
	var warning string
	if !prep.usesPrevious {
		unused, warns := t.c.Checker.machineFor(prep.release, nil).Unused()
		if warns {
			warning = unused
		} else if unused != "" {
			notes = append(notes, unused)
		}
	}

	return t.applyAfterWork(ctx, *v, func(v decide.View) decide.Step {
		text := fmt.Sprintf("prepared %s -> %s", v.Local.Version, v.TargetVersion(t.Self))
		step := v.TurnStep(t.Self, tracking.Prepared, text, nil)
		for _, note := range notes {
			step.Run.Add(v.Now, t.Self, "member.note", note)
		}
		if warning != "" {
			step.Run.Add(v.Now, t.Self, decide.LineWarning, warning)
		}
		return step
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
// otherwise that of release. It also prepares the capture of that binary's output and the backup of the data. It
// returns notes for the run's event log.
func (t *Turn) prepareFiles(ctx context.Context, v *decide.View, release archive.Verified) (notes []string, err error) {
	var prepared swap.Prepared
	if t.journal().Back {
		prepared, err = t.Binaries.PrepareRollback(ctx)
	} else {
		prepared, err = t.Binaries.Prepare(ctx, release)
	}
	if err != nil {
		return nil, err
	}
	if want := v.Run.Turn(t.Self).Digest; string(prepared.Program) != want {
		return nil, fmt.Errorf("prepared %s, but this run installs %s", prepared.Program, want)
	}

	// The trace locates the new binary's output. It is created only in a real server process, not in a shared one.
	if t.Started.Booted {
		t.trace().Create()
		t.traceRemoved = false
	}

	dataNotes, err := t.Data.prepareCopies(v)
	return append(prepared.Notes, dataNotes...), err
}
