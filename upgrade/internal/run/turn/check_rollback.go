package turn

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// ForRollback checks this machine for the rollback r, before r is written to the record. The rollback may still be
// refused, so this ends no trial. If a trial prevents the check, the result is zero, and the member runs the check
// later.
func (c *Checker) ForRollback(ctx context.Context, v *decide.View, r *tracking.Run, skip []string) (tracking.Checked, *api.Refusal) {
	if no, _ := c.Life.Stalled(); no != nil && !c.c.InFleet { // a fleet can continue without this member
		return tracking.Checked{Run: r.ID, Reason: no.Reason, Text: no.Message}, no
	}
	if c.trialBlocks(r) {
		return tracking.Checked{}, nil
	}
	return c.checkRollback(ctx, v, *r, skip)
}

// answerRollback checks this machine for a rollback that another member is about to start, and adds the result to
// report.
func (c *Checker) answerRollback(ctx context.Context, v *decide.View, report api.CheckReport, opt api.CheckOptions) api.CheckReport {
	r := tracking.Run{Kind: tracking.KindRollback, Archive: tracking.Archive{Version: opt.Rollback}}
	r.Rules.RestoreData = opt.RestoreData
	result, no := c.ForRollback(ctx, v, &r, opt.Skip)
	report.Ready = no == nil
	report.Checks = []api.Check{}
	report.Rollback = &api.RollbackCheck{Reason: result.Reason, Message: result.Text}
	if no != nil {
		report.Checks = append(report.Checks, no.Checks...)
		report.Rollback.Remedy = no.Remedy
	}
	return report
}

// checkRollback makes the kept binary with the target version of r the one that a rollback restores, and checks that
// this machine can roll back to it. A refusal is also copied into the result. The result is zero if a fleet member has
// to fetch the archive first.
func (c *Checker) checkRollback(ctx context.Context, v *decide.View, r tracking.Run, skip []string) (tracking.Checked, *api.Refusal) {
	running := archive.Digest(v.Local.Digest)
	to := r.Archive.Version
	defer c.Binaries.HoldTarget()()

	// A check of the last good release must not change the binary that an automatic rollback restores.
	if was := c.Binaries.PreviousVersion(); to == decide.LastGood(&v.Run) && to != was {
		defer c.selectTarget(context.WithoutCancel(ctx), v, was)
	}
	c.selectTarget(ctx, v, to)

	result := tracking.Checked{Run: r.ID, Target: v.Local.Digest, Waves: true}
	var no *api.Refusal
	switch target, why := rollbackTarget(c.journal(), &r, running, v.Local.Version); {
	case target != nil:
		result.Target = string(target.Old)
		result.Version = target.OldVersion
		if keys := c.Trust.Revoked(); len(keys) > 0 {
			c.Log.Warn("the rollback target was signed by a key that is no longer trusted",
				"version", target.OldVersion, "key", keys, "by", r.By)
		}
		no = c.checkTarget(ctx, v, *target, r.Rules.RestoreData)
		if no == nil {
			result.Waves, no = c.checkMachine(ctx, *target, skip, r.Rules.RestoreData)
		}
	case why != "":
		no = c.refuse(reasons.NoPrevious, why, decide.MissingTargetRemedy(c.Self, to))
	}
	if a := decide.ArchiveOf(&v.Run, to); no != nil && decide.LacksTarget(no.Reason) && c.c.InFleet && a.Digest != "" {
		result, no = c.checkRollbackFromArchive(ctx, v, &r, a, skip)
	}
	if no != nil {
		result.Reason, result.Text, result.Check = no.Reason, no.Message, soleFailedCheck(no)
		if no.Err != nil { // the record has no field for a cause
			result.Text += ": " + no.Err.Error()
		}
	}
	return result, no
}

// selectTarget makes the kept binary of version the previous one. A failure is only logged, since every use of that
// binary verifies its digest. The caller holds the target.
func (c *Checker) selectTarget(ctx context.Context, v *decide.View, version string) {
	if v.Local.Version == version || !c.journal().Idle() {
		return
	}
	if err := c.Binaries.SelectTarget(ctx, version, archive.Digest(v.Local.Digest)); err != nil {
		c.Log.Warn("cannot make the rollback target the previous binary", "version", version, "error", err)
	}
}

// rollbackTarget returns the previous binary that the rollback r would restore on a member with the journal j. running
// and version identify the member's current binary. If target is nil, why explains why the member cannot roll back, or
// is "" if it already runs the target version.
func rollbackTarget(j journal.Journal, r *tracking.Run, running archive.Digest,
	version string) (target *journal.RollbackTarget, why string) {
	target, to := j.Target(), r.Archive.Version
	if target != nil && target.New != running {
		target = nil
	}
	switch {
	case target != nil && target.OldVersion == to && (version != to || target.Run == r.RollbackOf):
		return target, "" // two builds may have one version
	case version == to:
		return nil, ""
	case target == nil:
		return nil, fmt.Sprintf("runs %s, and does not keep %s", version, to)
	}
	return nil, fmt.Sprintf("runs %s and keeps %s, not %s", version, target.OldVersion, to)
}

// refuse returns the error that this member cannot roll back. why continues a sentence that begins with its ID.
func (c *Checker) refuse(reason, why, remedy string) *api.Refusal {
	return &api.Refusal{Kind: api.NotReady, Reason: reason, Member: c.Self, Message: c.Self + " " + why, Remedy: remedy}
}

// rollForward is the remedy where no rollback is possible.
const rollForward = "build a newer release instead, and install that"

// checkTarget verifies that the previous binary on disk matches target and can read the data. With restore, it verifies
// instead that the copy of the data can be restored.
func (c *Checker) checkTarget(ctx context.Context, v *decide.View, target journal.RollbackTarget, restore bool) *api.Refusal {
	to := target.OldVersion
	path := c.Started.Program.PreviousPath()
	switch d, err := c.Binaries.PreviousDigest(ctx); {
	case errors.Is(err, fs.ErrNotExist):
		return c.refuse(reasons.NoPrevious, "does not keep "+to+" any more", rollForward)
	case err != nil:
		return c.refuse(reasons.PreviousChanged, "cannot read the previous binary: "+err.Error(), "check the file at "+path)
	case string(d) == v.Local.Digest:
		return c.refuse(reasons.PreviousIsRunning, "keeps its running version, "+v.Local.Version+", and not "+to, rollForward)
	case d != target.Old:
		return c.refuse(reasons.PreviousChanged, fmt.Sprintf("keeps a binary that is not %s: %s has %s, not %s", to, path, d, target.Old),
			"find out who changed it; "+rollForward)
	case c.c.InFleet && !slices.Contains(c.journal().Fleet.Ran, target.Old):
		return c.refuse(reasons.NoPrevious, "keeps "+to+", which has never been a member of the fleet", rollForward)
	}
	return c.checkData(ctx, v, target, restore)
}

// checkData returns a refusal unless the old version of target can read the current data. With restore, the Readable
// hook is not asked, and the pre-upgrade copy must be restorable instead.
func (c *Checker) checkData(ctx context.Context, v *decide.View, target journal.RollbackTarget, restore bool) *api.Refusal {
	to := target.OldVersion
	barrier := c.Started.Barrier().Check(to, "")
	facts := reversal.Facts{reversal.Migrated: target.Shut, reversal.Barrier: barrier != nil}

	var err error
	asksHook := !restore && c.c.Readable != nil
	if asksHook && reversal.Decide(facts, reversal.OnRequest).Allows() {
		err = c.readable(ctx, to)
		hangs := errors.Is(err, cutoff.ErrAbandoned) || errors.Is(err, context.DeadlineExceeded)
		facts[reversal.Unanswered] = hangs
		facts[reversal.Unreadable] = err != nil && !hangs
	}

	switch reversal.Decide(facts, reversal.OnRequest).Reason {
	case reversal.Migrated:
		why := fmt.Sprintf("has data that %s cannot read any more, according to %s", to, target.NewVersion)
		return c.refuse(reasons.DataNotReadable, why, rollForward)
	case reversal.Barrier:
		return c.refuse(reasons.DataNotReadable, "has data that "+to+" cannot read: "+barrier.Error(), rollForward)
	case reversal.Unanswered:
		return c.refuse(reasons.DataNotReadable, fmt.Sprintf("cannot check whether %s can read the data: %v", to, err),
			"its Readable hook hangs: restart that server and repeat the rollback, or stop it and use put-back")
	case reversal.Unreadable:
		no := c.refuse(reasons.DataNotReadable, fmt.Sprintf("has data that %s cannot read", to), rollForward)
		no.Err = err
		if c.Data.mayRestore(v, to, false) == nil {
			no.Remedy = "roll back with the copy of the data, and move later writes aside: rollback --restore-data; or " + rollForward
		}
		return no
	}

	if restore {
		return c.Data.mayRestore(v, to, c.c.Machine.Method.Overlaps)
	}
	return nil
}

// checkMachine runs the checks of package precheck for a rollback to target, and probes that binary. waves reports
// whether the binary supports upgrades in waves.
func (c *Checker) checkMachine(ctx context.Context, target journal.RollbackTarget, skip []string,
	restore bool) (waves bool, no *api.Refusal) {
	m := c.machine(skip)
	m.RollbackDigest = target.Old
	if c.Data != nil {
		m.NextIsLegacy = c.Data.previousHasOlderLibrary // the binary to start next is the previous one
	}
	if restore { // an earlier failure of the target may have been caused by the data
		m.Failed = nil
	}
	var supported atomic.Bool // a check that times out continues in the background
	m.Probe = func(ctx context.Context) error {
		previous := c.Started.Binary(c.Started.Program.PreviousPath(), target.Old)
		a, err := c.Started.Ask(ctx, previous, c.c.ProbeTimeout)
		if err != nil {
			return err
		}
		hasWaves, _ := previous.Supports(features.Waves)
		supported.Store(hasWaves)
		return guard.CheckPreviousAnswer(a.Answer, c.Started.Identity.Product, target.OldVersion)
	}
	errors.As(precheck.Refuse(c.runChecks(ctx, m)), &no)
	return supported.Load(), no
}
