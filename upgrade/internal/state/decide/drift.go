package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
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

	running := v.RunningVersion(id)
	if running == "" || !v.Healthy(id) {
		return ""
	}

	expected = v.versionExpectedOn(id, running)
	if running == expected {
		return ""
	}

	expected = v.Rules().versionToExpect(expected)
	if running == expected {
		return ""
	}
	return expected
}

// versionExpectedOn returns the version that member id, which runs the version running, should have between runs.
func (v *View) versionExpectedOn(id, running string) string {
	run := &v.Run

	common := v.commonVersionDespiteLostRollback()

	// Every member should have the common version once the last run has finished or was committed.
	if Succeeded(run) || !run.Committed.IsZero() {
		return common
	}

	// The run is unfinished, so a member may keep the version that a turn has installed.
	lastTurn := v.Reports[id].Last
	switch {
	case lastTurn != nil && lastTurn.Run == run.ID && lastTurn.State == tracking.Done:
		// The member has completed its turn in this run.
		return lastTurn.Version
	case !run.Started.IsZero() && running == run.Archive.Version:
		// The member has this run's version without a completed turn in it. Its turn was cut short, or belonged to the
		// run that this one retried.
		return running
	case lastTurn != nil && lastTurn.Version == running && !v.older(running, common):
		// The member has its version from an earlier run that stopped halfway.
		return running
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

// Succeeded reports whether run completed successfully, even if it has since been removed.
func Succeeded(run *runstate.Run) bool {
	if run.Status == tracking.None {
		return !run.Ended.IsZero() && run.Reason == ""
	}
	return run.Status == tracking.Finished
}

// commonVersion returns the last version that all members ran according to run, or "" if there is none.
func commonVersion(run *runstate.Run) string {
	history := run.Ran // such versions, newest last
	switch {
	case len(history) == 1 && !run.Committed.IsZero():
		return history[0] // a commit reduces the history to the committed version
	case Succeeded(run):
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

	// A fleet may remember a rollback that its database has lost. If that rollback restored a version newer than the
	// committed one, the fleet was upgraded after the commit.
	if v.precedes(commonVersion(&v.Run), v.lostRollback().BackTo) {
		return false
	}

	ids := v.reportingIDs()
	if !slices.ContainsFunc(ids, v.upgradedSinceCommit) {
		return true // no member has moved on from the committed version
	}

	// Some member was upgraded after the commit. If all members run one version, they have all left the commit behind.
	if v.sharedVersion(ids) != "" {
		return false
	}

	// The versions are mixed. The commit stands unless a member of a fleet runs a release beyond the fleet's target.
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

	// A record from before Run.Ran existed may name an outdated version.
	running := v.RunningVersion(id)
	if Succeeded(&v.Run) && running == v.Run.Archive.Version {
		return false
	}
	return running != committed
}
