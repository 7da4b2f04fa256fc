package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
)

// The whole cluster has one rollback target: the last version that ran on all members before the current one. Run.Ran
// lists the last two such versions, and each member keeps their binaries. The list may be incomplete if an older
// library version has led. The target is then the version that most members run or keep.

// Before returns the last entry of the version history ran that differs from version, or "" if there is none.
func Before(ran []string, version string) string {
	for _, v := range slices.Backward(ran) {
		if v != version {
			return v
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
	all := v.sharedVersion(v.reportingIDs())
	if v.Run.Kind != tracking.KindRollback && v.Run.Status == tracking.Failed && all != v.Run.Archive.Version && v.AnyRuns(v.RunVersion()) {
		return v.versionBeforeRun() // the upgraded members may be unreachable now
	}
	if all != "" {
		return v.commonVersionBefore(all)
	}
	// After a finished run, a fleet counts as running its target version, even if some members run others.
	if target := v.Run.Fleet.Target.Version; target != "" && finished(&v.Run) {
		return v.commonVersionBefore(target)
	}
	if now := v.settledVersion(); now != "" {
		return v.commonVersionBefore(now)
	}
	return v.commonVersionBefore("")
}

// UpgradeFrom returns the starting version of an upgrade to version to, which a later rollback restores. If no version
// is known to have run on all members, it returns the local version.
func (v *View) UpgradeFrom(to string) string {
	if all := v.sharedVersion(v.reportingIDs()); all != "" {
		return all
	}
	return cmp.Or(v.commonVersionBefore(to), v.Local.Version)
}

// settledVersion returns the version that a cluster with mixed versions counts as running, in order to choose a
// rollback target. That is the last version that ran on all members, provided that any member on another version was
// manually downgraded or missed the upgrade. Otherwise it returns "". A member that a partial upgrade has reached is
// recognized by still keeping that version.
func (v *View) settledVersion() string {
	last := v.commonVersionBefore("")
	for _, id := range v.reportingIDs() {
		has := v.versionsOn(id)
		switch {
		case last == "" || len(has) == 0:
			return ""
		case has[0] == last:
		case !v.older(has[0], last), slices.Contains(has, last) && !v.missedUpgrade(id, last):
			return ""
		}
	}
	return last
}

// missedUpgrade reports whether another member was upgraded to version after the last turn of member id, which may
// still keep version from an earlier attempt. It is false if id missed a rollback. It compares the turns' start times,
// so the clocks must differ by less than the time between two runs.
func (v *View) missedUpgrade(id, version string) bool {
	own := v.Reports[id].Last
	if own == nil || own.Began.IsZero() || v.isRejected(v.runningVersion(id)) {
		return false
	}
	return v.anyMember(func(other string) bool {
		turn := v.Reports[other].Last
		installed := turn != nil && turn.State == tracking.Done && turn.Version == version
		return installed && turn.Run != own.Run && turn.Began.After(own.Began)
	})
}

// older reports whether version runs is older than last, according to the history or to the version strings.
func (v *View) older(runs, last string) bool {
	if runs == Before(v.Run.Ran, last) {
		return true
	}
	order, ok := version.Compare(runs, last)
	return ok && order < 0
}

// historyWith returns the new value of Run.Ran, the last two versions that ran on all members, once all members run
// version.
func (v *View) historyWith(version string) []string {
	if n := len(v.Run.Ran); version == "" || n > 0 && v.Run.Ran[n-1] == version {
		return v.Run.Ran
	}
	if r := v.Run; v.Fleet && r.Kind == tracking.KindRollback && r.From == Before(r.Ran, version) {
		return []string{r.From, version} // ignore versions that came with machine images
	}
	before := v.commonVersionBefore(version)
	if release, previous := v.aheadOfTarget(); release == version && previous != "" {
		before = previous
	}
	if before != "" {
		return []string{before, version}
	}
	return []string{version}
}

// commonVersionBefore returns the version to roll back to from the version now: the last other one that ran on all
// members, if some member still has it and it was not rolled back. Failing that, it returns the version that most
// members run or keep, or "".
func (v *View) commonVersionBefore(now string) string {
	have := map[string]int{} // number of members that run or keep each version
	var versions []string    // in order of first appearance
	for _, id := range v.healthyIDs() {
		for _, version := range v.versionsOn(id) {
			if have[version]++; have[version] == 1 {
				versions = append(versions, version)
			}
		}
	}
	f := v.Run.Fleet
	versions = slices.DeleteFunc(versions, func(version string) bool {
		later := f.Target.Version != "" && version != f.Target.Version && !slices.Contains(f.Past, version) &&
			!v.precedes(version, f.Target.Version) // it came with an image, or with an upgrade that has not finished
		return later && findOutcome(f.Outcomes, version).Version == "" || v.isRejected(version)
	})
	if last := Before(slices.DeleteFunc(slices.Clone(v.Run.Ran), v.isRejected), now); slices.Contains(versions, last) {
		return last
	}
	best := ""
	for _, version := range versions {
		if version != now && have[version] > have[best] {
			best = version
		}
	}
	return best
}

// participantIDs returns the IDs of the members that take part in the run.
func (v *View) participantIDs() []string { return memberIDs(v.Participants()) }

// healthyIDs returns the ID of the local member, followed by those of the other healthy participants.
func (v *View) healthyIDs() []string {
	ids := []string{v.Self}
	for _, m := range v.Participants() {
		if id := string(m.ID); id != v.Self && m.Healthy {
			ids = append(ids, id)
		}
	}
	return ids
}

// reportingIDs returns the IDs of the local member and of the healthy participants that have reported their version.
func (v *View) reportingIDs() []string {
	return slices.DeleteFunc(v.healthyIDs(), func(id string) bool { return id != v.Self && v.Reports[id].Version == "" })
}

// AnyOffTarget reports whether a healthy member runs a version other than the one that the current run installs.
func (v *View) AnyOffTarget() bool { return v.sharedVersion(v.reportingIDs()) != v.Run.Archive.Version }

// versionsOn returns the versions that a member reports having: the running one, then those kept for a rollback.
func (v *View) versionsOn(id string) []string {
	r := v.Reports[id]
	if id == v.Self {
		r.Version = v.Local.Version
		r.Previous = v.Local.Previous
	}
	all := Union(nil, append([]string{r.Version, r.Previous}, r.Keeps...))
	return slices.DeleteFunc(all, func(version string) bool { return version == "" })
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

// rollbackMismatch returns a message if the rollback would leave member id, whose report is r, on a version other than
// the target. Otherwise it returns "". This can happen with older library versions, which roll back to whichever binary
// they replaced.
func (v *View) rollbackMismatch(id string, r tracking.Report) string {
	if v.Run.Kind != tracking.KindRollback {
		return ""
	}
	to := r.Version
	c := r.Checked
	switch {
	case v.isFinished(r):
	case c == nil || c.Run != v.Run.ID:
		return "" // the member has not run its checks yet
	default:
		to = cmp.Or(c.Version, to)
	}
	if to == v.Run.Archive.Version || to == "" {
		return ""
	}
	return fmt.Sprintf("%s would end up running %s instead of %s", id, to, v.Run.Archive.Version)
}
