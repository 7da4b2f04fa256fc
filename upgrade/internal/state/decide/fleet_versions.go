package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file answers which versions a fleet runs and rolls back to. Its record names the target, because a new machine
// may start with any version. fleet_target_and_outdated.go maintains that target, and fleet_rollback.go its history.

func (f *fleetRules) isTarget(version string) bool { return version == f.Run.Fleet.Target.Version }

// versionToExpect never asks an operator to install a rejected release.
func (f *fleetRules) versionToExpect(recorded string) string {
	if f.view().IsRejected(recorded) {
		return f.view().latestUsableTarget()
	}
	return recorded
}

// versionsShowHistory holds only at the first grant of an upgrade: later, new machines may run any version.
func (*fleetRules) versionsShowHistory(run *runstate.Run) bool {
	return NoTurnGranted(run) && run.RetryOf == ""
}

func (f *fleetRules) predecessorOf(version string) (replaced string, known bool) {
	v := f.view()

	// A rollback undoes the release Run.From. If the history has that release as the predecessor, keep it, so that a
	// version from a machine image does not take its place.
	if v.Run.Kind == tracking.KindRollback && v.Run.From == Before(v.Run.Ran, version) {
		return v.Run.From, true
	}

	// If version is a release beyond the target, its predecessor is the version that it has replaced.
	ahead, replaced := v.aheadOfTarget()
	return replaced, ahead == version && replaced != ""
}

func (f *fleetRules) isAlternativeTarget(version, usual string) bool {
	v := f.view()

	if usual != "" && !v.anyHas(usual) {
		return true // the fleet cannot obtain the default target, so any version qualifies
	}

	// Machine images can bring a newer version to a whole fleet without a run.
	cameWithImages := !f.isTarget(version) && slices.Contains(v.Run.Ran, version)
	return cameWithImages && v.precedes(usual, version)
}

// rollbackAbandoned is never needed, because the record names the target.
func (*fleetRules) rollbackAbandoned() bool { return false }

// historyAfterFailedRollback changes nothing, since members may have caught up with the target.
func (f *fleetRules) historyAfterFailedRollback() []string { return f.Run.Ran }

func (f *fleetRules) commitBarsOlder() bool { return f.Run.Fleet.Oldest != f.Local.Version }

func (f *fleetRules) runsCommittedVersion() bool {
	return f.Local.Version == commonVersion(&f.Run)
}
