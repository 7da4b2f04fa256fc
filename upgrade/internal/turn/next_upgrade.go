package turn

import "context"

// verifyNext runs what is due of the check next-upgrade, and has the guard roll back a binary that fails it. It
// returns the failure while that rollback is under way; "" otherwise.
func (t *Trial) verifyNext(ctx context.Context, healthy bool) string {
	failure, warnings := t.NextUpgrade.Verify(ctx, healthy)
	switch s := t.Started; {
	case failure == "":
	case s.MayReject():
		t.rejected = failure
		s.Reject(failure)
	case t.c.Checker.c.InFleet && t.journal().Migrated(): // the other members are out of service until they are upgraded
		warnings = append(warnings, failure)
	default:
		t.deadEnd = failure + "; it cannot be rolled back automatically"
		t.Log.Error("this binary has failed, and is left in place", "which", t.deadEnd)
	}
	for _, text := range warnings {
		t.Log.Warn("the next upgrade may not work", "version", t.Started.Identity.Version, "which", text)
		t.warnings = append(t.warnings, t.Started.Identity.Version+" "+text)
	}
	return t.rejected
}
