package decide

import (
	"cmp"
	"slices"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// A rollback takes all members to one version (see version_history.go), and skips those that already run it.
//
//   - A fleet follows its record, which names the target even if no member keeps it: see fleet_rollback.go.
//   - A version that was rolled back (see rejected_releases.go), or is newer than the running one, is a target only if
//     an operator names it.
//   - A member that cannot roll back may be excluded, and still counts toward the quorum while it is reachable. If only
//     one voter rolls back, it must transfer leadership to an excluded member. See rollback_blocked_by_member.go.
//   - A finished rollback is not repeated, since a second request may only mean that the reply was lost. If it undid a
//     release that stopped halfway, the version before is still kept, and an operator can name it.

// LeadsForward reports whether a rollback to version to would actually move forward. It does if it restores the release
// that the recorded rollback undid, or one that is newer than the members run.
func (v *View) LeadsForward(to string) bool {
	run := &v.Run
	isRollback := run.Kind == tracking.KindRollback
	if to == "" || run.GoesBack() || run.Status == tracking.Working {
		return false // there is no target, or a queued or active run determines it
	}
	if isRollback && to == run.Archive.Version {
		return false // it continues the recorded rollback
	}

	if v.repeatsLostRollback(to) {
		return false // the fleet's database has lost a rollback to this version, and this one repeats it
	}

	// run.From is the version that the recorded run replaced. A return to it undoes that run.
	if to == run.From {
		if isRollback {
			return true // undoing a rollback moves forward
		}
		if !run.Started.IsZero() && v.AnyRuns(v.RunVersion()) {
			return false // undoing an upgrade that some member runs moves back
		}
	}

	// The record does not show the direction, so the version numbers decide.
	return v.isNewerThanRunning(to)
}

// repeatsLostRollback reports whether a rollback to version to repeats one that the fleet's database has lost. That is
// a step back, even if machines with still older images have joined since.
func (v *View) repeatsLostRollback(to string) bool {
	lost := v.lostRollback()
	return to == lost.BackTo && v.precedes(to, lost.Version) && v.AnyRuns(to)
}

// isNewerThanRunning reports whether the version to is newer than some member's version, and older than none.
func (v *View) isNewerThanRunning(to string) bool {
	newer := false
	for _, m := range v.Members {
		order, ordered := version.Compare(to, v.RunningVersion(string(m.ID)))
		if !ordered {
			continue
		}
		if order < 0 {
			return false
		}
		if order > 0 {
			newer = true
		}
	}
	return newer
}

// RollbackPlan returns what a rollback would do now: its target, the members that would roll back, and those that
// cannot. Both the status and the rollback itself are built from this result, so they cannot disagree.
func (v *View) RollbackPlan() api.StatusRollback {
	run := &v.Run
	defaultTarget := v.rollbackTarget()
	plan := api.StatusRollback{
		To:        defaultTarget,
		ByName:    v.explicitTargets(defaultTarget),
		LastGood:  v.keptLastGood(),
		Unhealthy: run.Unhealthy,
		Members:   []string{},
		Cannot:    []string{},
	}

	// The operator's request may replace the default target, but only with one of the versions in ByName.
	if slices.Contains(plan.ByName, v.NamedTarget) {
		plan.To = v.NamedTarget
	}
	if plan.To == "" {
		return plan
	}

	// List the members whose binary has to change. rebuilt means that the target is another build of their version.
	rebuilt := v.Local.Rebuilt && v.sharedVersion(v.reportingIDs()) == plan.To
	for _, m := range v.Members {
		id := string(m.ID)
		if !v.takesPartInRollback(id, plan.To, rebuilt) {
			continue
		}
		if v.mayRollBack(id, plan.To, ignoreMigration) {
			plan.Members = append(plan.Members, id)
		} else {
			plan.Cannot = append(plan.Cannot, id)
		}
	}

	// The plan drops a target that is only left over from an unfinished release, if some members cannot return to it.
	if v.isUnusableLeftover(&plan) {
		return api.StatusRollback{Members: []string{}, Cannot: []string{}, ByName: plan.ByName}
	}

	// After a finished rollback that has reached all healthy members, the target is one version further back.
	plan.Further = run.Kind == tracking.KindRollback && run.Status == tracking.Finished && !v.AnyOffTarget()
	return plan
}

// isUnusableLeftover reports whether the target of plan must be dropped, because it is merely left over from an
// unfinished release, and some members cannot roll back to it.
func (v *View) isUnusableLeftover(plan *api.StatusRollback) bool {
	if len(plan.Cannot) == 0 || !v.neverRanOnAll(plan.To) {
		return false
	}
	if plan.To == v.recordedTarget() {
		return false // a fleet has recorded it as its rollback target
	}
	return !slices.Contains(plan.ByName, plan.To) // a target that an operator may name stays too
}

// takesPartInRollback reports whether a rollback to version to has to replace the binary of member id. rebuilt means
// that the target is another build of the version that all members run.
func (v *View) takesPartInRollback(id, to string, rebuilt bool) bool {
	// A member that the run has excluded stays out while that run is in progress, or while the member is unhealthy.
	if slices.Contains(v.Run.Forgotten, id) {
		if v.Run.Status == tracking.Working || !v.Healthy(id) {
			return false
		}
	}

	running := v.RunningVersion(id)
	if running == "" {
		return false // the member has not reported a version
	}
	if running != to {
		return true
	}

	// The member already runs the target version. It takes part only if it still needs the other build.
	if !rebuilt {
		return false
	}
	rolledBack := v.Run.Kind == tracking.KindRollback && v.Finished(id)
	return !rolledBack
}

// PossibleRollback returns the result of RollbackPlan, with members that made an irreversible migration listed as
// unable to roll back. If no member is left, the result has no target.
func (v *View) PossibleRollback() api.StatusRollback {
	plan := v.RollbackPlan()

	able := func(id string) bool { return v.mayRollBack(id, plan.To, v.Irreversible(id)) }
	migrated := slices.DeleteFunc(slices.Clone(plan.Members), able)
	plan.Members = slices.DeleteFunc(plan.Members, func(id string) bool { return !able(id) })
	plan.Cannot = append(plan.Cannot, migrated...)

	for _, version := range plan.ByName {
		unable := func(id string) bool {
			return v.takesPartInRollback(id, version, false) && !v.mayRollBack(id, version, v.Irreversible(id))
		}
		if !v.Rules().SkipsMembers() && v.anyMember(unable) {
			plan.Incomplete = append(plan.Incomplete, version)
		}
	}

	allMigrated := len(migrated) > 0 && len(plan.Members) == 0
	targetTooOld := len(plan.Cannot) > 0 && v.TooOldForData(plan.To)
	if allMigrated || targetTooOld {
		plan.To = ""
		plan.Further = false
	}
	return plan
}

// ignoreMigration makes mayRollBack disregard a member's own call of NoWayBack.
const ignoreMigration = false

// mayRollBack reports whether the record permits the rollback of a member to the version to. migrated adds the member's
// own call of NoWayBack to the facts.
func (v *View) mayRollBack(id, to string, migrated bool) bool {
	inTurn := v.Run.Turn(id) != nil // its report is incomplete then
	available := inTurn || slices.Contains(v.versionsOn(id), to) || v.mayFetch(to)

	facts := reversal.Facts{
		reversal.NoTarget: !available,
		reversal.Migrated: migrated || v.TooOldForData(to),
	}
	return reversal.Decide(facts, reversal.OnRequest).Allows()
}

// Irreversible reports whether the binary of a member has forbidden a rollback by calling NoWayBack. It is false in a
// fleet: see TooOldForData.
func (v *View) Irreversible(id string) bool {
	if id == v.Self {
		return v.Local.Irreversible
	}
	report := v.Reports[id]
	return report.NoWayBack != "" && report.NoWayBack == report.Boot
}

// rollbackTarget returns the version that a rollback restores by default, or "" if there is none.
func (v *View) rollbackTarget() string {
	if v.Committed() {
		return "" // an operator's commit rules out a rollback
	}

	// A rollback that is queued, in progress, failed or abandoned halfway keeps its target.
	run := &v.Run
	if run.GoesBack() {
		return run.Back.To
	}
	rollingBack := run.Kind == tracking.KindRollback && run.Status == tracking.Working
	if rollingBack || v.ResumesRollback() || v.Rules().rollbackAbandoned() {
		return run.Archive.Version
	}

	if run.Status == tracking.Working { // an upgrade
		return v.versionBeforeRun()
	}
	if run.Kind == tracking.KindRollback && run.Status == tracking.Finished {
		return v.targetAfterFinishedRollback()
	}

	// Otherwise the history decides. The record may come from a backup, so a version counts only while a member runs or
	// keeps it. A fleet needs no such rule, because it detects a restored record in another way.
	return v.targetFromHistoryOrRebuild()
}

// targetAfterFinishedRollback returns the default target of a rollback that follows a finished one, or "".
func (v *View) targetAfterFinishedRollback() string {
	// If all members have rolled back, the next rollback goes one version further.
	if !v.AnyOffTarget() {
		further := v.TargetFromHistory()
		if further == v.Run.From {
			return "" // a repeated rollback does not undo itself
		}
		return further
	}

	// Some members are not at the target yet, so repeat the rollback if that is still possible. If members of a fleet
	// have moved on to another release, undo that release instead.
	target := v.Run.Archive.Version
	if v.anyHas(target) && !v.rollbackLost(target) {
		_, before := v.aheadOfTarget()
		return cmp.Or(before, target)
	}
	return v.targetFromHistoryOrRebuild()
}

// targetFromHistoryOrRebuild returns the rollback target that follows from the version history. Without one, it returns
// the running version if the local member keeps another build of it, and otherwise "".
func (v *View) targetFromHistoryOrRebuild() string {
	target := v.TargetFromHistory()
	if target == "" && v.Local.Rebuilt {
		return v.Local.Previous
	}
	return target
}

// ResumesRollback reports whether a new rollback request would continue the failed rollback in the record.
func (v *View) ResumesRollback() bool {
	return v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Failed && v.anyHas(v.Run.Archive.Version)
}

// AllOnTarget reports whether all reachable members, except those in without, run the current run's target version. It
// is false if there are none.
func (v *View) AllOnTarget(without []string) bool {
	rest := slices.DeleteFunc(v.reportingIDs(), func(id string) bool { return slices.Contains(without, id) })
	for _, id := range rest {
		if v.RunningVersion(id) != v.Run.Archive.Version {
			return false
		}
	}
	return len(rest) > 0
}

// neverRanOnAll reports whether version is missing from an up-to-date history of the versions that ran on all members.
// Such a version is left over from a release that stopped half-way.
func (v *View) neverRanOnAll(version string) bool {
	history := v.Run.Ran
	upToDate := len(history) > 0 && history[len(history)-1] == v.sharedVersion(v.reportingIDs())
	return upToDate && !slices.Contains(history, version)
}

// RunningVersion returns the version that a member reports running, or "" if it has not reported one.
func (v *View) RunningVersion(id string) string {
	if id == v.Self {
		return v.Local.Version
	}
	return v.Reports[id].Version
}

// anyHas reports whether a member runs or keeps version, or the fleet has its archive.
func (v *View) anyHas(version string) bool {
	if ArchiveOf(&v.Run, version).Digest != "" {
		return true
	}
	return v.anyMember(func(id string) bool { return slices.Contains(v.versionsOn(id), version) })
}

// VersionUndoneBy returns the version that a rollback to version to would replace.
func (v *View) VersionUndoneBy(to string) string {
	// Prefer a release that members run beyond the fleet's target.
	if ahead, _ := v.aheadOfTarget(); ahead != "" && ahead != to {
		return ahead
	}

	// The fleet's recorded versions come next, whatever the members run.
	if lost := v.lostRollback(); lost.Version != "" && lost.BackTo == to {
		return lost.Version
	}
	if target := v.Run.Fleet.Target.Version; target != "" && target != to {
		return target
	}
	if undone := v.Run.Fleet.Undone; undone != "" && undone != to {
		return undone
	}

	// Otherwise take the release of the last run, or any other running version.
	release := v.RunVersion()
	if release != to && !v.Run.Started.IsZero() && v.AnyRuns(release) {
		return release
	}
	for _, id := range v.reportingIDs() {
		if running := v.RunningVersion(id); running != to {
			return running
		}
	}
	return to
}
