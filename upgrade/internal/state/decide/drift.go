package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

// Drift returns the version that the last run left, if the member runs another one; ""
// otherwise. There is no drift while a run works, or where none has ever run.
func (v View) Drift(id string) (expected string) {
	r, runs := v.Run, v.runningVersion(id)
	if r.Status == tracking.Working || runs == "" || !v.Healthy(id) {
		return ""
	}
	if expected = commonVersion(r); v.rollbackLost(expected) || v.precedes(expected, v.lostRollback().BackTo) {
		expected = v.latestUsableTarget()
	}
	switch last := v.Reports[id].Last; {
	case finished(r), !r.Committed.IsZero():
	case last != nil && last.Run == r.ID && last.State == tracking.Done:
		expected = last.Version
	case !r.Started.IsZero() && runs == r.Archive.Version:
		return "" // its turn was cut short, or was in the run that this one went on with
	case last != nil && last.Version == runs && !v.older(runs, expected):
		return "" // an earlier run stopped half-way
	}
	if v.Fleet && runs != expected && v.isRejected(expected) { // or an operator would be asked to install it
		expected = v.latestUsableTarget()
	}
	if runs == expected {
		return ""
	}
	return expected
}

// finished reports whether r has finished, also if it was removed since.
func finished(r tracking.Run) bool {
	return r.Status == tracking.Finished || r.Status == tracking.None && !r.Ended.IsZero() && r.Reason == ""
}

// commonVersion is the last version that r knows all members to have run; "" if there is none.
func commonVersion(r tracking.Run) string {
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

// Committed reports whether a commit has ruled out a rollback. A commit is about one version, and does not count if
// the record is a backup from before a later upgrade. All members show that upgrade; in a fleet one member does, or a
// remembered rollback to a newer version.
func (v View) Committed() bool {
	if v.precedes(commonVersion(v.Run), v.lostRollback().BackTo) {
		return false
	}
	ids := v.reportingIDs()
	if v.Run.Committed.IsZero() || !slices.ContainsFunc(ids, v.upgradedSinceCommit) {
		return !v.Run.Committed.IsZero()
	}
	ahead, _ := v.aheadOfTarget()
	return v.sharedVersion(ids) == "" && ahead == ""
}

// upgradedSinceCommit reports whether a member keeps a way back from another version than the
// commit on record is about.
func (v View) upgradedSinceCommit(id string) bool {
	r, runs, previous := v.Run, v.runningVersion(id), v.previousVersion(id)
	committed := commonVersion(r)
	// The oldest programs do not write Ran, so it may be outdated.
	return previous != "" && committed != "" && runs != committed && !(finished(r) && runs == r.Archive.Version)
}
