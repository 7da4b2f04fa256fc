package decide

import (
	"encoding/json"
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// A release counts as rejected from its rollback until a run installs it successfully. Run.Rejected lists the releases
// that earlier runs rejected. The effect of the current run is derived from the run itself.

// IsRejected reports whether version was rolled back, and has not been reinstalled successfully since. It needs no
// reports.
func (v *View) IsRejected(version string) bool {
	return v.rejectedOnRecord(version) || v.rollbackLost(version)
}

// rejectedOnRecord reports whether the record itself shows version as rolled back, or its migration as retracted, and
// not reinstalled since. Unlike IsRejected, it ignores rollbacks that the database has lost and only the members
// remember, which must not cause another rollback.
func (v View) rejectedOnRecord(version string) bool {
	if version == "" {
		return false
	}
	if v.retraction(version) != nil {
		return true
	}

	// The current run is newer than the stored marks, so its result comes first.
	run := &v.Run
	if Succeeded(run) && version == run.Archive.Version {
		return false
	}
	if Succeeded(run) && run.Kind == tracking.KindRollback && version == run.From {
		return true
	}
	return version == run.Fleet.Undone || slices.Contains(run.Rejected, version)
}

// Rejected returns the rolled-back versions to store in Run.Rejected of the run that replaces the current one. The list
// keeps later rollbacks, and members that catch up, from returning to those versions.
func (v *View) Rejected() (all []string) {
	run := &v.Run
	candidates := append(slices.Clone(run.Rejected), run.Fleet.Undone, run.From)
	for _, version := range candidates {
		if v.rejectedOnRecord(version) {
			all = withPast(all, version)
		}
	}

	if v.rollbackHasTakenEffect() {
		all = withPast(all, run.From)
	}
	if v.ownTargetWasAbandoned() {
		all = withPast(all, run.Fleet.Target.Version)
	}
	return all
}

// rollbackHasTakenEffect reports whether the run is a rollback to another version, which at least one member runs. The
// release that it leaves is then rejected, even if the rollback has stopped halfway.
func (v *View) rollbackHasTakenEffect() bool {
	run := &v.Run
	leavesRelease := run.Kind == tracking.KindRollback && run.From != run.Archive.Version
	return leavesRelease && v.AnyRuns(run.Archive.Version)
}

// ownTargetWasAbandoned reports whether the run has set a target version for the fleet that no member runs any more,
// and that a member has rolled back locally.
func (v *View) ownTargetWasAbandoned() bool {
	target := v.Run.Fleet.Target.Version
	return v.Run.ID == v.Run.Fleet.SetBy && !v.AnyRuns(target) && v.rolledBackLocally(target)
}

// clearRejection removes every mark in r that version was rolled back or that its migration was retracted, once the
// version has been installed successfully or committed.
func clearRejection(r *runstate.Run, version string) {
	r.Rejected = slices.DeleteFunc(slices.Clone(r.Rejected), func(other string) bool { return other == version })
	r.Fleet.Retracted = withoutRetraction(r.Fleet.Retracted, version)
	if r.Fleet.Undone == version {
		r.Fleet.Undone = ""
	}
}

// rolledBackLocally reports whether a member of a fleet has rolled version back without a run.
func (v *View) rolledBackLocally(version string) bool {
	return v.anyPeer(func(peer peerapi.Report) bool { return slices.Contains(peer.Failed, version) })
}

// anyPeer reports whether ok is true for the self-description (peerapi.Report) of any fleet member. Fleet members store
// it as JSON in the record, because they need not reach each other.
func (v *View) anyPeer(ok func(peerapi.Report) bool) bool {
	for _, report := range v.Reports {
		var peer peerapi.Report
		if err := json.Unmarshal([]byte(report.Presence.Peer), &peer); err != nil {
			continue
		}
		if ok(peer) {
			return true
		}
	}
	return false
}

// explicitTargets returns the versions that are rollback targets only if an operator names them. usual is the default
// target, or "".
func (v *View) explicitTargets(usual string) (all []string) {
	// An alarm has stopped a rollback. The operator may undo it, by naming the version that it was leaving.
	if v.HeldRollback() {
		return []string{v.Run.From}
	}
	if v.Run.Status == tracking.Working || v.Run.GoesBack() || v.Committed() {
		return nil // an active or queued run determines the target, and a commit rules out any rollback
	}

	// Collect the versions that the members keep.
	for _, id := range v.reportingIDs() {
		for _, version := range v.versionsOn(id) {
			if version == v.RunningVersion(id) || version == usual {
				continue
			}
			if slices.Contains(all, version) || v.retraction(version) != nil {
				continue // it is listed already, or an operator has retracted its migration
			}

			if v.isTargetByName(version, usual) {
				all = append(all, version)
			}
		}
	}

	// The last good release needs no member that keeps it, since all machines may have been replaced.
	if good := lastGoodArchive(&v.Run).Version; good != "" && good != usual {
		all = Union(all, []string{good})
	}
	return all
}

// isTargetByName reports whether an operator may name version, which a member keeps, in place of usual, the default
// rollback target.
func (v *View) isTargetByName(version, usual string) bool {
	if version == LastGood(&v.Run) || version == v.leftByRollback() {
		return true
	}
	if v.IsRejected(version) {
		return true
	}

	return v.Rules().isAlternativeTarget(version, usual)
}
