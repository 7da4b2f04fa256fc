package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
)

// The whole cluster has one rollback target: the last version that ran on all members before the current one. Run.Ran
// lists the last two such versions, and each member keeps their binaries. The list may be incomplete, as in a
// record from before it existed. The target is then the version that most members run or keep.

// Before returns the last entry of the version history ran that differs from version, or "" if there is none.
func Before(ran []string, version string) string {
	for _, entry := range slices.Backward(ran) {
		if entry != version {
			return entry
		}
	}
	return ""
}

// TargetFromHistory returns the rollback target that follows from the version history, or "" if there is none. It
// ignores members that are unreachable or have not reported a version.
func (v *View) TargetFromHistory() string {
	if to := v.recordedTarget(); to != "" {
		return to
	}

	runByAll := v.sharedVersion(v.reportingIDs()) // "" if the versions are mixed

	// An upgrade that has failed halfway is undone, even if the upgraded members are unreachable now. It has failed
	// halfway if some member runs its release, but not all reporting members do.
	upgradeFailed := v.Run.Kind != tracking.KindRollback && v.Run.Status == tracking.Failed
	if upgradeFailed && runByAll != v.Run.Archive.Version && v.AnyRuns(v.RunVersion()) {
		return v.versionBeforeRun()
	}

	if runByAll != "" {
		return v.commonVersionBefore(runByAll)
	}

	// After a finished run, a fleet counts as running its target version, even if some members run others.
	if target := v.Run.Fleet.Target.Version; target != "" && Succeeded(&v.Run) {
		return v.commonVersionBefore(target)
	}

	// The versions are mixed. settledVersion picks the one that counts as current. If it returns "", the target is the
	// last version that ran on all members.
	return v.commonVersionBefore(v.settledVersion())
}

// UpgradeFrom returns the starting version of an upgrade to version to, which a later rollback restores. If no version
// is known to have run on all members, it returns the local version.
func (v *View) UpgradeFrom(to string) string {
	if runByAll := v.sharedVersion(v.reportingIDs()); runByAll != "" {
		return runByAll
	}
	if before := v.commonVersionBefore(to); before != "" {
		return before
	}
	return v.Local.Version
}

// settledVersion returns the version that a cluster with mixed versions counts as running, in order to choose a
// rollback target. That is the last version that ran on all members, provided that any member on another version was
// manually downgraded or missed the upgrade. Otherwise it returns "".
func (v *View) settledVersion() string {
	common := v.commonVersionBefore("")
	if common == "" {
		return ""
	}

	for _, id := range v.reportingIDs() {
		if !v.countsAsRunning(id, common) {
			return ""
		}
	}
	return common
}

// countsAsRunning reports whether member id runs the version common, or runs an older one only because it was manually
// downgraded or has missed the upgrade to common.
func (v *View) countsAsRunning(id, common string) bool {
	versions := v.versionsOn(id)
	if len(versions) == 0 {
		return false
	}

	running := versions[0]
	if running == common {
		return true
	}
	if !v.older(running, common) {
		return false
	}

	// A member that still keeps common was moved from it by a partial upgrade, unless it has missed the upgrade.
	movedByPartialUpgrade := slices.Contains(versions, common) && !v.missedUpgrade(id, common)
	return !movedByPartialUpgrade
}

// missedUpgrade reports whether another member was upgraded to version after the last turn of member id, which may
// still keep version from an earlier attempt.
func (v *View) missedUpgrade(id, version string) bool {
	own := v.Reports[id].Last
	if own == nil || own.Began.IsZero() {
		return false
	}
	if v.IsRejected(v.RunningVersion(id)) {
		return false // it has missed a rollback instead
	}

	// This compares the turns' start times, so the clocks must differ by less than the time between two runs.
	return v.anyMember(func(other string) bool {
		turn := v.Reports[other].Last
		installed := turn != nil && turn.State == tracking.Done && turn.Version == version
		return installed && turn.Run != own.Run && turn.Began.After(own.Began)
	})
}

// older reports whether version a is older than b, according to the history or to the version strings.
func (v *View) older(a, b string) bool {
	if a == Before(v.Run.Ran, b) {
		return true
	}

	order, ok := version.Compare(a, b)
	return ok && order < 0
}

// historyWith returns the new value of Run.Ran once all members run version. Run.Ran lists the last two versions that
// ran on all members, so the result is normally the predecessor of version, followed by version.
func (v *View) historyWith(version string) []string {
	history := v.Run.Ran
	alreadyLast := len(history) > 0 && history[len(history)-1] == version
	if version == "" || alreadyLast {
		return history
	}

	if replaced, known := v.Rules().predecessorOf(version); known {
		return []string{replaced, version}
	}

	if before := v.commonVersionBefore(version); before != "" {
		return []string{before, version}
	}
	return []string{version}
}

// commonVersionBefore returns the version to roll back to from the version current, or "" if there is none. It prefers
// the last other version that ran on all members, and otherwise takes the one that most members run or keep.
func (v *View) commonVersionBefore(current string) string {
	candidates, holders := v.rollbackCandidates()

	history := slices.DeleteFunc(slices.Clone(v.Run.Ran), v.IsRejected)
	if ranOnAll := Before(history, current); slices.Contains(candidates, ranOnAll) {
		return ranOnAll
	}

	// The history is incomplete, or no member has that version any more.
	mostHeld := ""
	for _, version := range candidates {
		if version != current && holders[version] > holders[mostHeld] {
			mostHeld = version
		}
	}
	return mostHeld
}

// rollbackCandidates returns the versions that healthy members run or keep, in order of first appearance, except those
// that are rejected or were never adopted. holders counts the members that have each version.
func (v *View) rollbackCandidates() (candidates []string, holders map[string]int) {
	holders = map[string]int{}
	for _, id := range v.HealthyIDs() {
		for _, version := range v.versionsOn(id) {
			if holders[version] == 0 {
				candidates = append(candidates, version)
			}
			holders[version]++
		}
	}

	candidates = slices.DeleteFunc(candidates, func(version string) bool {
		return v.neverAdoptedByFleet(version) || v.IsRejected(version)
	})
	return candidates, holders
}

// neverAdoptedByFleet reports whether version is beyond a fleet's target, and has never been its target. It then came
// with a machine image, or with an upgrade that has not finished.
func (v *View) neverAdoptedByFleet(version string) bool {
	fleet := &v.Run.Fleet
	target := fleet.Target.Version
	if target == "" || version == target {
		return false
	}
	if slices.Contains(fleet.Past, version) || v.precedes(version, target) {
		return false
	}
	return findOutcome(fleet.Outcomes, version).Version == ""
}

// participantIDs returns the IDs of the members that take part in the run.
func (v *View) participantIDs() []string { return memberIDs(v.Participants()) }

// HealthyIDs returns the ID of the local member, followed by those of the other healthy participants.
func (v *View) HealthyIDs() []string {
	ids := []string{v.Self}
	for _, member := range v.Participants() {
		id := string(member.ID)
		if id != v.Self && member.Healthy {
			ids = append(ids, id)
		}
	}
	return ids
}

// reportingIDs returns the IDs of the local member and of the healthy participants that have reported their version.
func (v *View) reportingIDs() []string {
	unreported := func(id string) bool { return id != v.Self && v.Reports[id].Version == "" }
	return slices.DeleteFunc(v.HealthyIDs(), unreported)
}

// AnyOffTarget reports whether a healthy member runs a version other than the one that the current run installs.
func (v *View) AnyOffTarget() bool { return v.sharedVersion(v.reportingIDs()) != v.Run.Archive.Version }

// versionsOn returns the versions that a member reports having: the running one, then those kept for a rollback.
func (v *View) versionsOn(id string) []string {
	report := v.Reports[id]
	if id == v.Self { // the local report may be outdated
		report.Version = v.Local.Version
		report.Previous = v.Local.Previous
	}

	listed := append([]string{report.Version, report.Previous}, report.Keeps...)
	distinct := Union(nil, listed)
	return slices.DeleteFunc(distinct, func(version string) bool { return version == "" })
}

// sharedVersion returns the version that the local member and all of ids run, or "" if they differ or one is unknown.
func (v *View) sharedVersion(ids []string) string {
	version := v.Local.Version
	for _, id := range ids {
		if id != v.Self && v.Reports[id].Version != version {
			return ""
		}
	}
	return version
}
