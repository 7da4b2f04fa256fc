package decide

import (
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
)

// nextAfter is what an operator can do about a run that fails at member for
// reason; "" where it is over as somebody wished. It stands in the record, so
// that everybody reads it, whatever they look with.
func (v View) nextAfter(member, reason string) string {
	back := v.Run.Kind == tracking.KindRollback
	// A program that was put back there, in this run or before, is taken again only
	// if somebody means it.
	putBack := reason == "PutBack" || v.failedCheck(member) == "failed-before"
	switch {
	case reason == "Cancelled":
		return ""
	case reason == "UnknownKey", reason == "Unsigned", reason == "ThresholdUnmet":
		return "stage a release that trusted keys have signed"
	case v.Run.Status == tracking.Staging:
		return "stage it again"
	case putBack && back:
		return "look at the log of " + member + " for what it wrote; stay as it is, or retry without the check failed-before, to try the same program again on " + member
	case putBack:
		return "stage a release without that fault, of which the log of " + member + " may say more; or retry without the check failed-before, to try the same one again on " + member
	case reason == "NoWayBack":
		return "look at the log of " + member + "; then retry, or stage a release without that fault, for the one before cannot take its place again"
	case reason == "Expired", reason == "RolledBack":
		return "stage a newer release"
	case reason == "NotYetValid":
		return "set the clock of " + member + "; then retry"
	case reason == "NoPrevious" && back:
		next := fmt.Sprintf("put %s in place on %s by hand and start it, then retry; "+
			"or stage a newer release, which brings all members to one version", v.Run.Archive.Version, member)
		if !v.Alone() {
			next += "; or go back without it: retry" + forget([]string{member})
		}
		return next
	case reason == "WrongDigest":
		return "leave " + member + " as it is; or retry, which puts the program of this run in place of what lies there"
	case reason == "MemberTimeout":
		return "look at the log of " + member + "; then retry"
	case reason == "MemberUnhealthy":
		return "bring " + member + " back, then retry" + orGiveUp(member)
	case reason == "RemovedByTheCluster":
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
