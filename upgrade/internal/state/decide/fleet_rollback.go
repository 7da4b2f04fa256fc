package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

// usable reports whether a fleet may install or roll back to version: the version was not itself rolled back, and is
// not older than the permanent minimum for the shared data, which a commit sets.
func (v *View) usable(version string) bool {
	return !v.IsRejected(version) && !v.precedes(version, v.limitHistory()[0])
}

// unfinished reports whether an upgrade to version has begun since the last finished run. Some members may then run
// version although the fleet never adopted it.
func (v *View) unfinished(version string) bool {
	run := &v.Run
	if slices.Contains(run.Fleet.Unfinished, version) {
		return true
	}

	// The current run may not be listed yet.
	upgradesToVersion := run.Kind != tracking.KindRollback && run.Archive.Version == version
	return upgradesToVersion && !run.Started.IsZero() && !Succeeded(run)
}

// latestUsableTarget returns the most recent version that the fleet has adopted and may still run, because it was
// neither rolled back nor ruled out by a commit, or "" if there is none.
func (v *View) latestUsableTarget() string {
	// The destination of a rollback that the database has lost takes precedence over the recorded versions.
	if to := v.lostRollback().BackTo; to != "" && v.usable(to) {
		return to
	}

	if target := v.Run.Fleet.Target.Version; v.usable(target) {
		return target
	}
	if before := v.Run.Fleet.Before.Version; v.usable(before) {
		return before
	}
	return ""
}

// ranBefore returns the version that a fleet ran before the upgrade to release began, which a rollback of release
// restores. It skips versions that were rolled back or that a commit has ruled out, and returns "" if none is left.
func (f *fleetRules) ranBefore(release string) string {
	v := f.view()

	// All members may have run a version other than the fleet's target, for example from new images.
	if release != v.Run.Fleet.Target.Version {
		ranOnAll := Before(v.Run.Ran, release)
		if ranOnAll != "" && v.usable(ranOnAll) {
			return ranOnAll
		}
	}
	return v.latestUsableTarget()
}

// RanAtStart appends the version that all members run now, so that a rollback returns to it.
func (f *fleetRules) RanAtStart() []string {
	v := f.view()

	// Members that have missed their heartbeats do not count, since they may be replaced machines.
	current := v.sharedVersion(v.reportingIDs())

	// A version from an unfinished upgrade is appended only if the unreachable members run it too.
	if v.unfinished(current) && v.sharedVersion(v.participantIDs()) == "" {
		return v.Run.Ran
	}
	return v.historyWith(current)
}

// recordedTarget returns the version to which a fleet would roll back between runs, according to the record, or "" if
// there is none.
func (v *View) recordedTarget() string {
	// If members run a release beyond the fleet's target, a rollback undoes that release.
	if release, before := v.aheadOfTarget(); release != "" {
		return before
	}

	// If the target was already rolled back, it is the latest good version.
	good := v.latestUsableTarget()
	if good != v.Run.Fleet.Target.Version || v.lostRollback().Version != "" {
		return good
	}

	// Normally it is the version before the target.
	before := v.Run.Fleet.Before.Version
	if !v.usable(before) {
		return ""
	}
	return before
}

// aheadOfTarget returns a release that members run beyond the fleet's target, and the version that ran before it. A
// rollback undoes that release instead of the target. release is "" if there is none.
//
// The release may come from an unfinished run, or from a run that the record has lost.
func (v *View) aheadOfTarget() (release, before string) {
	target := cmp.Or(v.lostRollback().BackTo, v.Run.Fleet.Target.Version)
	if target == "" {
		return "", ""
	}

	if unfinished := v.unfinishedReleaseInUse(target); unfinished != "" {
		return unfinished, v.Rules().ranBefore(unfinished)
	}
	release, before = v.newestBeyondTarget(target)

	// Fall back to the fleet's latest good version if the member's previous binary is unsuitable for the whole fleet.
	if !v.suitsWholeFleet(before, target) {
		before = v.latestUsableTarget()
	}
	return release, before
}

// unfinishedReleaseInUse returns a release other than target that a member runs after an unfinished upgrade, or "" if
// there is none. The member counts even if it has missed its heartbeats since.
func (v *View) unfinishedReleaseInUse(target string) string {
	if v.upgradeFinished() {
		return ""
	}

	for _, member := range v.Members {
		running := v.RunningVersion(string(member.ID))
		if running != "" && running != target && v.unfinished(running) {
			return running
		}
	}
	return ""
}

// newestBeyondTarget returns the newest release that a healthy member has moved on to from target, the fleet's target
// version, and that member's previous version. Both are "" if there is no such member.
func (v *View) newestBeyondTarget(target string) (newest, previous string) {
	runByAll := v.sharedVersion(v.reportingIDs())
	for _, member := range v.Members {
		id := string(member.ID)
		running := v.RunningVersion(id)
		if running == "" || !v.isHealthy(member) {
			continue
		}

		atMost := func(limit string) bool { return running == limit || v.precedes(running, limit) }
		if atMost(target) || atMost(newest) {
			continue
		}
		if v.movedBeyondTarget(id, target, runByAll) {
			newest = running
			previous = v.previousVersion(id)
		}
	}
	return newest, previous
}

// upgradeFinished reports whether the last run was an upgrade that completed successfully.
func (v *View) upgradeFinished() bool {
	return Succeeded(&v.Run) && v.Run.Kind != tracking.KindRollback
}

// movedBeyondTarget reports whether member id runs a release that a rollback should undo. The caller has established
// that the member runs neither target, the fleet's target version, nor an older one. runByAll is the version that all
// reporting members run, or "".
func (v *View) movedBeyondTarget(id, target, runByAll string) bool {
	running := v.RunningVersion(id)
	if v.upgradeFinished() {
		if v.wasReplacedByUpgrade(running) {
			return false
		}
	} else if v.runsInstalledOrRejected(id, running) {
		return true
	}

	// The member was upgraded from the target or a later version, in a run that the record may have lost.
	if previous := v.previousVersion(id); previous != "" && !v.precedes(previous, target) {
		return true
	}

	// A version that came with a machine image, and is not rejected, counts only if all members run it.
	return running == runByAll && v.precedes(target, running)
}

// wasReplacedByUpgrade reports whether an upgrade has replaced release as the fleet's target version. A member that
// runs such a release has not moved, even if it is newer than the target: an upgrade to an older one has skipped it.
func (v *View) wasReplacedByUpgrade(release string) bool {
	return slices.Contains(v.Run.Fleet.Past, release)
}

// runsInstalledOrRejected reports whether running, the version of member id, was installed by the member's last turn,
// or is rejected. Unless the last run is a finished upgrade, a rollback undoes such a release.
func (v *View) runsInstalledOrRejected(id, running string) bool {
	lastTurn := v.Reports[id].Last
	installedInTurn := lastTurn != nil && lastTurn.Version == running
	return installedInTurn || v.IsRejected(running)
}

// suitsWholeFleet reports whether all members of a fleet with the version target can roll back to previous, the version
// that one of them keeps.
func (v *View) suitsWholeFleet(previous, target string) bool {
	if previous == "" || v.precedes(previous, target) || !v.usable(previous) {
		return false
	}

	// The fleet must have installed that version, or else every member must have it.
	if findOutcome(v.Run.Fleet.Outcomes, previous).Version != "" {
		return true
	}
	lacksIt := func(id string) bool { return !slices.Contains(v.versionsOn(id), previous) }
	return !slices.ContainsFunc(v.reportingIDs(), lacksIt)
}

// previousVersion returns the version that a member keeps for a rollback, or "" if it has reported none.
func (v *View) previousVersion(id string) string {
	if id == v.Self {
		return v.Local.Previous
	}
	return v.Reports[id].Previous
}
