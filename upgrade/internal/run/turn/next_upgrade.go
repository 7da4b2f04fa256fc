package turn

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// checkNextUpgrade checks that the binary on trial could itself be upgraded later, and starts an automatic rollback if
// not. It returns the failure while that rollback is in progress, and otherwise "". healthy reports whether the binary
// has passed its other health checks.
func (t *Trial) checkNextUpgrade(ctx context.Context, healthy bool) string {
	failure, warnings := t.NextUpgrade.Verify(ctx, healthy)
	if failure != "" {
		if t.fleetNeedsThisBinary() {
			warnings = append(warnings, failure)
		} else {
			t.reject(journal.CauseNextUpgrade.Failure("%s", failure))
		}
	}

	for _, text := range warnings {
		t.Log.Warn("the next upgrade may not work", "version", t.Started.Identity.Version, "which", text)
		t.warnings = append(t.warnings, t.Started.Identity.Version+" "+text)
	}
	return t.rejected
}

// fleetNeedsThisBinary reports whether the binary on trial has migrated the shared data of a fleet, and cannot be
// rolled back. The other members are then out of service until they are upgraded, so the run has to go on.
func (t *Trial) fleetNeedsThisBinary() bool {
	return !t.Started.MayReject() && t.c.Checker.c.InFleet && t.journal().Migrated()
}

// RejectDisabled fails the trial, if there is one, of a binary whose upgrades are disabled because of cause. A binary
// installed by a rollback is exempt. RejectDisabled is called before the loop starts, because the loop may be unable to
// write the record.
func (t *Trial) RejectDisabled(cause error) {
	if cause != nil && t.Started.OnTrial() && !t.journal().IsRollback() {
		t.reject(journal.CauseOther.Failure("could not be upgraded again: %v", cause))
	}
}

// reject starts the automatic rollback of the binary on trial. If none is possible, it keeps the failure so that the
// turn reports it.
func (t *Trial) reject(failure journal.Failure) {
	if t.Started.MayReject() {
		t.rejected = failure.Why
		t.Started.Reject(failure)
		return
	}

	t.stuck = failure.Why + "; it cannot be rolled back automatically"
	t.Log.Error("this binary has failed, and is left in place", "which", t.stuck)
}
