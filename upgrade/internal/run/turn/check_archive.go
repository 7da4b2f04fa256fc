package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkRollbackFromArchive checks a fleet member that lacks the binary for the rollback run, and must install it from
// an archive. listed is the record's description of that archive. Until the archive is fetched, only some checks are
// possible, and the result is zero if they pass.
func (c *Checker) checkRollbackFromArchive(ctx context.Context, v *decide.View, run *runstate.Run,
	listed runstate.Archive, skip []string) (runstate.Checked, *api.Refusal) {
	held := c.Release() // the release that this member has verified, which may be zero or another one
	fetched := run.Status == tracking.Working && !held.IsZero() && string(held.Release().Sums) == listed.Sums
	resultIfRefused := runstate.Checked{Run: run.ID, Target: v.Local.Digest}

	var err error
	if fetched {
		err = c.admitFetched(run, held, listed.Version)
	} else {
		// Predict the result from the record's unverified description.
		claimed := archive.Manifest{Version: listed.Version, Counter: listed.Counter}
		err = c.Trust.AdmitOlder(archive.Release{Manifest: claimed, Unsigned: listed.Unsigned})
	}
	if err != nil {
		why := fmt.Sprintf("does not keep %s, and refuses its archive: %v", listed.Version, err)
		return resultIfRefused, c.refuse(reasons.NoPrevious, why, decide.MissingTargetRemedy(c.Self, listed.Version))
	}

	refusal := c.checkData(ctx, v, journal.RollbackTarget{OldVersion: listed.Version}, run.Rules.RestoreData, skip)
	if refusal != nil {
		return resultIfRefused, refusal
	}
	if !fetched {
		return runstate.Checked{}, nil // the remaining checks need the archive
	}

	return c.checkMachineForArchive(ctx, run, held, listed.Version, skip)
}

// checkMachineForArchive runs the same checks on release, the fetched archive of the version to, as a rollback to the
// previous binary runs on that binary.
func (c *Checker) checkMachineForArchive(ctx context.Context, run *runstate.Run, release archive.Verified, to string,
	skip []string) (runstate.Checked, *api.Refusal) {
	machine := c.machineFor(release, skip)
	machine.Withdrawn = nil
	machine.Rollback = true
	machine.Confirmed = !decide.IsAutomatic(run.By)
	result, checks := c.checkRelease(ctx, machine, run.ID, release)
	result.FromArchive = true
	result.Version = cmp.Or(result.Version, to)

	var refusal *api.Refusal
	if errors.As(precheck.Refuse(checks), &refusal) {
		refusal.Reason = reasons.NoPrevious // the others roll back without this member
	}
	return result, refusal
}

// admitFetched returns an error unless this machine may install release as the target of the rollback run. listed is
// the version under which the record lists the archive.
func (c *Checker) admitFetched(run *runstate.Run, release archive.Verified, listed string) error {
	admitErr := c.Trust.Admit(run, release)

	signed := release.Release().Manifest.Version
	if signed != "" && !version.Same(signed, listed) {
		return fmt.Errorf("the record lists the archive of %s for this version", signed)
	}
	return admitErr
}

// usesArchive reports whether this fleet member has reported that it installs the rollback target of v from an archive,
// rather than from its previous binary.
func (c *Checker) usesArchive(v decide.View) bool {
	if !c.c.InFleet {
		return false
	}
	checked := v.Reports[c.Self].Checked
	return checked != nil && checked.Run == v.Run.ID && checked.FromArchive
}
