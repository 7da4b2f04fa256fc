package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkRollbackFromArchive checks a fleet member for the rollback r when it lacks the target binary, and must install
// it from the archive a. Until the archive is fetched, only some checks are possible, and the result is zero if they
// pass.
func (c *Checker) checkRollbackFromArchive(ctx context.Context, v *decide.View, r *tracking.Run, a tracking.Archive,
	skip []string) (tracking.Checked, *api.Refusal) {
	result := tracking.Checked{Run: r.ID, Target: v.Local.Digest}
	rel := c.Release()
	held := r.Status == tracking.Working && !rel.IsZero() && string(rel.Release().Sums) == a.Sums
	var err error
	if held {
		err = c.Trust.Admit(r, rel)
	} else { // predict the result from the record's unverified description
		claimed := archive.Manifest{Version: a.Version, Counter: a.Counter}
		err = c.Trust.AdmitOlder(archive.Release{Manifest: claimed, Unsigned: a.Unsigned})
	}
	if signed := rel.Release().Manifest.Version; held && signed != "" && !version.Same(signed, a.Version) {
		err = fmt.Errorf("the record lists the archive of %s for this version", signed)
	}
	if err != nil {
		why := fmt.Sprintf("does not keep %s, and refuses its archive: %v", a.Version, err)
		return result, c.refuse(reasons.NoPrevious, why, decide.MissingTargetRemedy(c.Self, a.Version))
	}
	if no := c.checkData(ctx, v, journal.RollbackTarget{OldVersion: a.Version}, r.Rules.RestoreData); no != nil {
		return result, no
	}
	if !held {
		return tracking.Checked{}, nil
	}
	m := c.machineFor(ctx, rel, skip)
	m.Withdrawn, m.Rollback = nil, true // as for a rollback to the previous binary
	result, checks := c.checkRelease(ctx, m, r.ID, rel)
	result.FromArchive = true
	result.Version = cmp.Or(result.Version, a.Version)
	var no *api.Refusal
	if errors.As(precheck.Refuse(checks), &no) {
		no.Reason = reasons.NoPrevious // the others roll back without this member
	}
	return result, no
}

// usesArchive reports whether this fleet member has reported that it installs the rollback target of v from an archive,
// rather than from its previous binary.
func (c *Checker) usesArchive(v decide.View) bool {
	checked := v.Reports[c.Self].Checked
	return c.c.InFleet && checked != nil && checked.Run == v.Run.ID && checked.FromArchive
}
