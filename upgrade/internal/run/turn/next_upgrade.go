package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// checkNextUpgrade runs what is due of the check next-upgrade, and has the guard roll back a binary that fails it. It
// returns the failure while that rollback is under way; "" otherwise.
func (t *Trial) checkNextUpgrade(ctx context.Context, healthy bool) string {
	failure, warnings := t.NextUpgrade.Verify(ctx, healthy)
	switch {
	case failure == "":
	case !t.Started.MayReject() && t.c.Checker.c.InFleet && t.journal().Migrated():
		warnings = append(warnings, failure) // the other members are out of service until they are upgraded
	default:
		t.reject(journal.CauseNextUpgrade.Failure("%s", failure))
	}
	for _, text := range warnings {
		t.Log.Warn("the next upgrade may not work", "version", t.Started.Identity.Version, "which", text)
		t.warnings = append(t.warnings, t.Started.Identity.Version+" "+text)
	}
	return t.rejected
}

// RejectDisabled fails the trial, if there is one, of a binary that cannot be upgraded because of cause. A rollback
// target stays. It is called before the loop, which may be unable to write the record.
func (t *Trial) RejectDisabled(cause error) {
	if cause != nil && t.Started.OnTrial() && !t.journal().IsRollback() {
		t.reject(journal.CauseOther.Failure("could not be upgraded again: %v", cause))
	}
}

func (t *Trial) reject(failure journal.Failure) {
	if t.Started.MayReject() {
		t.rejected = failure.Why
		t.Started.Reject(failure)
		return
	}
	t.stuck = failure.Why + "; it cannot be rolled back automatically"
	t.Log.Error("this binary has failed, and is left in place", "which", t.stuck)
}
