package turn

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ForRollback checks this machine for the rollback r, before r is written to the record. The rollback may still be
// refused, so this ends no trial. If a trial prevents the check, the result is zero, and the member runs the check
// later.
func (c *Checker) ForRollback(ctx context.Context, v *decide.View, r *runstate.Run,
	skip []string) (runstate.Checked, *api.Refusal) {
	// A stalled control loop cannot roll back. A fleet can continue without this member.
	stalled, _ := c.Life.Stalled()
	if stalled != nil && !c.c.InFleet {
		return runstate.Checked{Run: r.ID, Reason: stalled.Reason, Text: stalled.Message}, stalled
	}

	if c.trialBlocks(r) {
		return runstate.Checked{}, nil
	}
	return c.checkRollback(ctx, v, *r, skip)
}

// answerRollback checks this machine for a rollback that another member is about to start, and adds the result to
// report.
func (c *Checker) answerRollback(ctx context.Context, v *decide.View, report api.CheckReport,
	opt api.CheckOptions) api.CheckReport {
	rollback := runstate.Run{
		Kind:    tracking.KindRollback,
		Archive: runstate.Archive{Version: opt.Rollback},
		Rules:   tracking.Rules{RestoreData: opt.RestoreData},
	}
	if opt.Unattended {
		rollback.By = decide.ByAnalysis // stands for any automatic requester
	}
	result, refusal := c.ForRollback(ctx, v, &rollback, opt.Skip)

	report.Ready = refusal == nil
	report.Checks = []api.Check{}
	report.Rollback = &api.RollbackCheck{Reason: result.Reason, Message: result.Text}
	if refusal != nil {
		report.Checks = append(report.Checks, refusal.Checks...)
		report.Rollback.Remedy = refusal.Remedy
	}
	return report
}

// checkRollback checks that this machine can roll back to the target version of rollback, a run that need not be in
// the record yet. A refusal is also copied into the result. The result is zero if a fleet member has to fetch the
// archive first.
func (c *Checker) checkRollback(ctx context.Context, v *decide.View, rollback runstate.Run,
	skip []string) (runstate.Checked, *api.Refusal) {
	releaseTarget := c.Binaries.HoldTarget()
	defer releaseTarget()

	// A rollback restores the binary that is selected as the previous one, so the check selects the target.
	to := rollback.Archive.Version
	selectedBefore := c.Binaries.PreviousVersion()
	if to != selectedBefore && selectedBefore != "" {
		// A mere check, as for a preview, must not change the target of automatic rollbacks. The turn selects it again.
		defer c.selectTarget(context.WithoutCancel(ctx), v, selectedBefore)
	}
	c.selectTarget(ctx, v, to)
	result, refusal := c.checkRollbackToPrevious(ctx, v, &rollback, skip)

	// A fleet member that lacks the binary can install it from an archive in the record.
	lacksBinary := refusal != nil && decide.LacksTarget(refusal.Reason)
	listed := decide.ArchiveOf(&v.Run, to)
	if lacksBinary && c.c.InFleet && listed.Digest != "" {
		result, refusal = c.checkRollbackFromArchive(ctx, v, &rollback, listed, skip)
	}
	if refusal == nil {
		return result, nil
	}
	return checkedWithRefusal(result, refusal), refusal
}

// checkedWithRefusal returns result with the reason, the text and the failed check of refusal.
func checkedWithRefusal(result runstate.Checked, refusal *api.Refusal) runstate.Checked {
	result.Reason = refusal.Reason
	result.Text = refusal.Message
	result.Check = soleFailedCheck(refusal)
	if refusal.Err != nil { // the record has no field for a cause
		result.Text += ": " + refusal.Err.Error()
	}
	return result
}

// checkRollbackToPrevious checks that the previous binary is the target of the rollback run, and that this machine can
// roll back to it. A member that already runs the target version passes. The caller has called Binaries.HoldTarget.
func (c *Checker) checkRollbackToPrevious(ctx context.Context, v *decide.View, run *runstate.Run,
	skip []string) (runstate.Checked, *api.Refusal) {
	// Target is the binary that this member will run. It stays the running one unless a rollback target is found.
	result := runstate.Checked{Run: run.ID, Target: v.Local.Digest}
	target, why := rollbackTarget(c.journal(), run, archive.Digest(v.Local.Digest), v.Local.Version)
	if why != "" {
		return result, c.refuse(reasons.NoPrevious, why, decide.MissingTargetRemedy(c.Self, run.Archive.Version))
	}
	if target == nil { // this member already runs the target version
		return result, nil
	}

	// Old and OldVersion describe the previous binary, which the rollback restores.
	result.Target = string(target.Old)
	result.Version = target.OldVersion
	if keys := c.Trust.Revoked(); len(keys) > 0 {
		c.Log.Warn("the rollback target was signed by a key that is no longer trusted",
			"version", target.OldVersion, "key", keys, "by", run.By)
	}

	if refusal := c.checkTarget(ctx, v, *target, run.Rules.RestoreData, skip); refusal != nil {
		return result, refusal
	}
	return result, c.checkMachine(ctx, run, *target, skip)
}

// selectTarget makes the kept binary of version the previous one. The caller holds the target.
func (c *Checker) selectTarget(ctx context.Context, v *decide.View, version string) {
	if v.Local.Version == version || !c.journal().Idle() {
		return
	}

	// A failure is only logged, since every use of the previous binary verifies its digest.
	if err := c.Binaries.SelectTarget(ctx, version, archive.Digest(v.Local.Digest)); err != nil {
		c.Log.Warn("cannot make the rollback target the previous binary", "version", version, "error", err)
	}
}

// rollbackTarget looks up in the journal saved which previous binary the rollback run would restore. If target is nil,
// why explains why the member cannot roll back, or is "" if it already runs the target version.
func rollbackTarget(saved journal.Journal, run *runstate.Run, runningDigest archive.Digest,
	runningVersion string) (target *journal.RollbackTarget, why string) {
	wantedVersion := run.Archive.Version

	// The journal's entry says that the binary New can be rolled back to Old. It applies only if New is still running.
	entry := saved.Target()
	hasPrevious := entry != nil && entry.New == runningDigest
	keepsWanted := hasPrevious && entry.OldVersion == wantedVersion

	if runningVersion == wantedVersion {
		// Two builds may have the same version. The member still rolls back if the run that is being undone installed
		// its running binary.
		if keepsWanted && entry.Run == run.RollbackOf {
			return entry, ""
		}
		return nil, ""
	}

	if !hasPrevious {
		return nil, fmt.Sprintf("runs %s, and does not keep %s", runningVersion, wantedVersion)
	}
	if !keepsWanted {
		return nil, fmt.Sprintf("runs %s and keeps %s, not %s", runningVersion, entry.OldVersion, wantedVersion)
	}
	return entry, ""
}

// refuse returns the error that this member cannot roll back. why continues a sentence that begins with its ID.
func (c *Checker) refuse(reason, why, remedy string) *api.Refusal {
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reason,
		Member:  c.Self,
		Message: c.Self + " " + why,
		Remedy:  remedy,
	}
}

// rollForward is the remedy where no rollback is possible.
const rollForward = "build a newer release instead, and install that"

// checkTarget verifies that the previous binary on disk is target.Old, the one that the rollback is to restore, and
// that it can read the data. With restore, the copy of the data must be restorable instead of the data readable.
func (c *Checker) checkTarget(ctx context.Context, v *decide.View, target journal.RollbackTarget,
	restore bool, skip []string) *api.Refusal {
	to := target.OldVersion
	path := c.Started.Program.PreviousPath()

	onDisk, err := c.Binaries.PreviousDigest(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return c.refuse(reasons.NoPrevious, "does not keep "+to+" any more", rollForward)
	}
	if err != nil {
		why := "cannot read the previous binary: " + err.Error()
		return c.refuse(reasons.PreviousChanged, why, "check the file at "+path)
	}

	if string(onDisk) == v.Local.Digest {
		why := "keeps its running version, " + v.Local.Version + ", and not " + to
		return c.refuse(reasons.PreviousIsRunning, why, rollForward)
	}
	if onDisk != target.Old {
		why := fmt.Sprintf("keeps a binary that is not %s: %s has %s, not %s", to, path, onDisk, target.Old)
		return c.refuse(reasons.PreviousChanged, why, "find out who changed it; "+rollForward)
	}
	if c.c.InFleet && !slices.Contains(c.journal().Fleet.Ran, target.Old) {
		return c.refuse(reasons.NoPrevious, "keeps "+to+", which has never been a member of the fleet", rollForward)
	}

	return c.checkData(ctx, v, target, restore, skip)
}

// checkMachine runs the checks of package precheck for run, a rollback to target, and probes that binary.
func (c *Checker) checkMachine(ctx context.Context, run *runstate.Run, target journal.RollbackTarget,
	skip []string) (refusal *api.Refusal) {
	machine := c.machine(skip)
	machine.RollbackDigest = target.Old
	machine.Confirmed = !decide.IsAutomatic(run.By)
	if run.Rules.RestoreData { // ignore earlier failures of the target, since the data may have caused them
		machine.Failed = nil
	}

	var probed atomic.Pointer[guard.Answer] // atomic because a check that times out continues in the background
	machine.Library = libraryIn(&probed)
	machine.Probe = func(ctx context.Context) error {
		answer, err := guard.AskAsServer(ctx, c.Started.Start, c.Started.Program.PreviousPath(), c.c.ProbeTimeout)
		if err != nil {
			return err
		}
		probed.Store(&answer)
		return guard.CheckPreviousAnswer(answer.Answer, c.Started.Identity.Product, target.OldVersion)
	}

	errors.As(precheck.Refuse(c.runChecks(ctx, machine)), &refusal)
	return refusal
}
