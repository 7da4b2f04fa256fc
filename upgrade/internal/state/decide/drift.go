package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

// Drift returns the version that a member is expected to run if it runs a different one, and "" otherwise. There is no
// drift during a run, before the first one, or once packages decide the version. Drift is only displayed: it causes no
// write and no decision.
func (v *View) Drift(id string) (expected string) {
	packagesDecide := v.Run.ID != "" && v.Run.Superseded == v.Run.ID
	if v.Run.Status == tracking.Working || packagesDecide {
		return ""
	}

	running := v.runningVersion(id)
	if running == "" || !v.Healthy(id) {
		return ""
	}

	expected = v.versionExpectedOn(id, running)
	if running == expected {
		return ""
	}

	// Do not ask an operator to install a rejected release.
	if v.Fleet && v.isRejected(expected) {
		expected = v.latestUsableTarget()
	}
	if running == expected {
		return ""
	}
	return expected
}

// versionExpectedOn returns the version that member id, which runs the version running, should have between runs.
func (v *View) versionExpectedOn(id, running string) string {
	run := &v.Run

	common := v.commonVersionDespiteLostRollback()

	// The common version applies to every member if the last run finished or was committed, even if it was removed.
	if finished(run) || !run.Committed.IsZero() {
		return common
	}

	// After a run that stopped halfway, a member may keep the version that a turn has installed.
	lastTurn := v.Reports[id].Last
	switch {
	case lastTurn != nil && lastTurn.Run == run.ID && lastTurn.State == tracking.Done:
		return lastTurn.Version
	case !run.Started.IsZero() && running == run.Archive.Version:
		return running // the member's turn was cut short, or belonged to the run that this one retried
	case lastTurn != nil && lastTurn.Version == running && !v.older(running, common):
		return running // an earlier run stopped halfway
	}
	return common
}

// commonVersionDespiteLostRollback returns the last version that ran on all members. The recorded one is out of date if
// a fleet's database has lost a later rollback, which either left that version or restored a newer one.
func (v *View) commonVersionDespiteLostRollback() string {
	recorded := commonVersion(&v.Run)
	if v.rollbackLost(recorded) || v.precedes(recorded, v.lostRollback().BackTo) {
		return v.latestUsableTarget()
	}
	return recorded
}

// finished reports whether run completed successfully, even if it has since been removed.
func finished(run *tracking.Run) bool {
	if run.Status == tracking.None {
		return !run.Ended.IsZero() && run.Reason == ""
	}
	return run.Status == tracking.Finished
}

// commonVersion returns the last version that all members ran according to run, or "" if there is none.
func commonVersion(run *tracking.Run) string {
	history := run.Ran // such versions, newest last
	switch {
	case len(history) == 1 && !run.Committed.IsZero():
		return history[0] // a commit reduces the history to the committed version
	case finished(run):
		return run.Archive.Version
	case len(history) > 0:
		return history[len(history)-1]
	case !run.Started.IsZero():
		return run.From
	}
	return ""
}

// Committed reports whether an operator's commit rules out a rollback. A commit applies to one version, so it does not
// count if the record is a backup from before a later upgrade.
func (v *View) Committed() bool {
	if v.Run.Committed.IsZero() {
		return false
	}

	// If a fleet remembers a rollback to a version newer than the committed one, it was upgraded after the commit.
	if v.precedes(commonVersion(&v.Run), v.lostRollback().BackTo) {
		return false
	}

	ids := v.reportingIDs()
	if !slices.ContainsFunc(ids, v.upgradedSinceCommit) {
		return true
	}

	// Some member has been upgraded since the commit. The commit is void if all members now run the same version.
	if v.sharedVersion(ids) != "" {
		return false
	}

	// With mixed versions, the commit stands as long as no member of a fleet runs a release beyond the fleet's target.
	beyondTarget, _ := v.aheadOfTarget()
	return beyondTarget == ""
}

// upgradedSinceCommit reports whether a member keeps a previous binary, and runs a version other than the committed
// one. The recorded commit then predates the member's last upgrade, as after a restore of the record, and must not
// delete that binary.
func (v *View) upgradedSinceCommit(id string) bool {
	committed := commonVersion(&v.Run)
	if committed == "" || v.previousVersion(id) == "" {
		return false
	}

	// The oldest library versions do not write Run.Ran, so committed may be outdated.
	running := v.runningVersion(id)
	if finished(&v.Run) && running == v.Run.Archive.Version {
		return false
	}
	return running != committed
}
