package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

// Drift returns the version that a member is expected to run if it runs a different one, and "" otherwise. There is no
// drift during a run, before the first one, or once packages decide the version. Drift is only displayed: it causes no
// write and no decision.
//
// The expected version is that of the last run if the run finished or was committed, even after unstage. After a run
// that stopped halfway, it is the version that the member's own turn installed, or else the last version that ran on
// all members.
func (v *View) Drift(id string) (expected string) {
	r := v.Run
	runs := v.runningVersion(id)
	if r.Status == tracking.Working || runs == "" || !v.Healthy(id) || r.ID != "" && r.Superseded == r.ID {
		return ""
	}
	expected = commonVersion(&r)
	if v.rollbackLost(expected) || v.precedes(expected, v.lostRollback().BackTo) {
		expected = v.latestUsableTarget()
	}
	switch last := v.Reports[id].Last; {
	case finished(&r), !r.Committed.IsZero():
	case last != nil && last.Run == r.ID && last.State == tracking.Done:
		expected = last.Version
	case !r.Started.IsZero() && runs == r.Archive.Version:
		return "" // the member's turn was cut short, or belonged to the run that this one retried
	case last != nil && last.Version == runs && !v.older(runs, expected):
		return "" // an earlier run stopped half-way
	}
	if v.Fleet && runs != expected && v.isRejected(expected) { // do not ask an operator to install a rejected release
		expected = v.latestUsableTarget()
	}
	if runs == expected {
		return ""
	}
	return expected
}

// finished reports whether r completed successfully, even if it has since been removed.
func finished(r *tracking.Run) bool {
	return r.Status == tracking.Finished || r.Status == tracking.None && !r.Ended.IsZero() && r.Reason == ""
}

// commonVersion returns the last version that all members ran according to r, or "" if there is none. r.Ran is the
// history of such versions, newest last; an operator's commit reduces it to the committed one.
func commonVersion(r *tracking.Run) string {
	n := len(r.Ran)
	switch {
	case n == 1 && !r.Committed.IsZero():
		return r.Ran[0]
	case finished(r):
		return r.Archive.Version
	case n > 0:
		return r.Ran[n-1]
	case !r.Started.IsZero():
		return r.From
	}
	return ""
}

// Committed reports whether an operator's commit rules out a rollback. A commit applies to one version, so it does not
// count if the record is a backup from before a later upgrade. Such an upgrade is recognized when all members run its
// version. In a fleet, one member is enough, as is a lost rollback to a newer version.
func (v *View) Committed() bool {
	if v.precedes(commonVersion(&v.Run), v.lostRollback().BackTo) {
		return false
	}
	ids := v.reportingIDs()
	if v.Run.Committed.IsZero() || !slices.ContainsFunc(ids, v.upgradedSinceCommit) {
		return !v.Run.Committed.IsZero()
	}
	ahead, _ := v.aheadOfTarget()
	return v.sharedVersion(ids) == "" && ahead == ""
}

// upgradedSinceCommit reports whether a member keeps a previous binary, and runs a version other than the committed
// one. The recorded commit then predates the member's last upgrade, as after a restore of the record, and must not
// delete that binary.
func (v *View) upgradedSinceCommit(id string) bool {
	r := v.Run
	runs := v.runningVersion(id)
	previous := v.previousVersion(id)
	committed := commonVersion(&r)
	// The oldest library versions do not write Run.Ran, so it may be outdated.
	return previous != "" && committed != "" && runs != committed && !(finished(&r) && runs == r.Archive.Version)
}
