package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// nextAfter is what an operator can do about a run that fails at member for
// reason; "" where it is over as somebody wished. It stands in the record, so
// that everybody reads it, whatever they look with.
func (v View) nextAfter(member, reason string) string {
	back := v.Run.Kind == tracking.KindRollback
	// A program that was put back there, in this run or before, is taken again only
	// if somebody means it.
	putBack := reason == reasons.PutBack || v.failedCheck(member) == "failed-before"
	switch {
	case reason == reasons.Cancelled:
		return ""
	case reason == reasons.UnknownKey, reason == reasons.Unsigned, reason == reasons.ThresholdUnmet:
		return "stage a release that trusted keys have signed"
	case v.Run.Status == tracking.Staging:
		return "stage it again"
	case putBack && back:
		return "look at the log of " + member + " for what it wrote; stay as it is, or retry without the check failed-before, to try the same program again on " + member
	case putBack:
		return "stage a release without that fault, of which the log of " + member + " may say more; or retry without the check failed-before, to try the same one again on " + member
	case reason == reasons.NoWayBack:
		return "look at the log of " + member + "; then retry, or stage a release without that fault, for the one before cannot take its place again"
	case reason == reasons.Expired, reason == reasons.RolledBack:
		return "stage a newer release"
	case reason == reasons.NotYetValid:
		return "set the clock of " + member + "; then retry"
	case reason == reasons.NoPrevious && back:
		next := fmt.Sprintf("put %s in place on %s by hand and start it, then retry; "+
			"or stage a newer release, which brings all members to one version", v.Run.Archive.Version, member)
		if !v.Alone() {
			next += "; or go back without it: retry" + forget([]string{member})
		}
		return next
	case reason == reasons.WrongDigest:
		return "leave " + member + " as it is; or retry, which puts the program of this run in place of what lies there"
	case reason == reasons.MemberTimeout:
		return "look at the log of " + member + "; then retry"
	case reason == reasons.MemberUnhealthy:
		return "bring " + member + " back, then retry" + orGiveUp(member)
	case reason == reasons.Vanished:
		return "find out what became of " + member + "; then retry if the release is not at fault, or else go back with rollback"
	case reason == reasons.RemovedByTheCluster:
		return "retry, which goes on without " + member
	}
	return "mend that; then retry"
}

// failedCheck is the one check that member failed before anybody was touched, by
// its id; "" if there is none, or several.
func (v View) failedCheck(member string) string {
	if c := v.checked(member); c != nil {
		return c.Check
	}
	return ""
}
