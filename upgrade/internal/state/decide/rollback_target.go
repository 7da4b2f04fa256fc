package decide

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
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
//     one voter rolls back, it must transfer leadership to an excluded member. Older library versions cannot do that,
//     so the rollback is then refused.
//   - A finished rollback is not repeated, since a second request may only mean that the reply was lost. If it undid a
//     release that stopped halfway, the version before is still kept, and an operator can name it.

// LeadsForward reports whether a rollback to version to would actually move forward: to the release that the recorded
// rollback undid, or to one that is newer than the members run.
func (v *View) LeadsForward(to string) bool {
	run := &v.Run
	isRollback := run.Kind == tracking.KindRollback
	if to == "" || run.GoesBack() || run.Status == tracking.Working {
		return false
	}
	if isRollback && to == run.Archive.Version {
		return false // it continues the recorded rollback
	}

	// Repeating a lost rollback never counts, even if machines with old images have joined since.
	lost := v.lostRollback()
	if to == lost.BackTo && v.precedes(to, lost.Version) && v.AnyRuns(to) {
		return false
	}

	// Returning to the version before the recorded run reverses that run's direction, whatever the version numbers are.
	if to == run.From {
		if isRollback {
			return true // it undoes a rollback
		}
		if !run.Started.IsZero() && v.AnyRuns(v.RunVersion()) {
			return false // it undoes an upgrade
		}
	}

	return v.isNewerThanRunning(to)
}

// isNewerThanRunning reports whether the version to is newer than some member's version, and older than none.
func (v *View) isNewerThanRunning(to string) bool {
	newer := false
	for _, m := range v.Members {
		order, ordered := version.Compare(to, v.runningVersion(string(m.ID)))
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
	// An excluded member counts again once the run has ended and the member is healthy.
	if slices.Contains(v.Run.Forgotten, id) {
		if v.Run.Status == tracking.Working || !v.Healthy(id) {
			return false
		}
	}

	running := v.runningVersion(id)
	if running == "" {
		return false
	}
	if running != to {
		return true
	}

	// The member runs the target version, but possibly the wrong build of it.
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

	able := func(id string) bool { return v.mayRollBack(id, plan.To, v.irreversible(id)) }
	migrated := slices.DeleteFunc(slices.Clone(plan.Members), able)
	plan.Members = slices.DeleteFunc(plan.Members, func(id string) bool { return !able(id) })
	plan.Cannot = append(plan.Cannot, migrated...)

	allMigrated := len(migrated) > 0 && len(plan.Members) == 0
	targetTooOld := len(plan.Cannot) > 0 && v.tooOld(plan.To)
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
	available := inTurn || slices.Contains(v.versionsOn(id), to) || v.mayFetch(id, to)

	facts := reversal.Facts{
		reversal.NoTarget: !available,
		reversal.Migrated: migrated || v.tooOld(to),
	}
	return reversal.Decide(facts, reversal.OnRequest).Allows()
}

// irreversible reports whether the binary of a member has forbidden a rollback by calling NoWayBack. It is false in a
// fleet: see tooOld.
func (v *View) irreversible(id string) bool {
	if id == v.Self {
		return v.Local.Irreversible
	}
	report := v.Reports[id]
	return report.NoWayBack != "" && report.NoWayBack == report.Boot
}

// rollbackTarget returns the version that a rollback restores by default, or "" if there is none. The record may come
// from a backup, so a recorded version counts only while a member runs or keeps it. A fleet is exempt from that rule,
// because it detects a restored record in another way.
func (v *View) rollbackTarget() string {
	if v.Committed() {
		return ""
	}

	// A rollback that is queued, in progress or failed keeps its target.
	run := &v.Run
	if run.GoesBack() {
		return run.Back.To
	}
	rollingBack := run.Kind == tracking.KindRollback && run.Status == tracking.Working
	if rollingBack || v.ResumesRollback() {
		return run.Archive.Version
	}

	if run.Status == tracking.Working { // an upgrade
		return v.versionBeforeRun()
	}
	if run.Kind == tracking.KindRollback && run.Status == tracking.Finished {
		return v.targetAfterFinishedRollback()
	}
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
		if v.runningVersion(id) != v.Run.Archive.Version {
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

// runningVersion returns the version that a member reports running, or "" if it has not reported one.
//
//go:noinline
func (v *View) runningVersion(id string) string {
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
		if running := v.runningVersion(id); running != to {
			return running
		}
	}
	return to
}

// KnownObstacle returns a refusal if a member's report shows that it cannot roll back to version to, and otherwise nil.
// If includeChecks is set, a check that the member failed in the recorded rollback counts too.
func (v *View) KnownObstacle(id, to string, includeChecks bool) *api.Refusal {
	running := v.runningVersion(id)
	if v.irreversible(id) && running != to {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.DataNotReadable,
			Member:  id,
			Message: fmt.Sprintf("%s cannot roll back to %s: %s has migrated its data", id, to, running),
			Remedy:  "install a fixed release",
		}
	}

	if running != "" && !slices.Contains(v.versionsOn(id), to) && !v.mayFetch(id, to) {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.NoPrevious,
			Member:  id,
			Message: fmt.Sprintf("%s runs %s, and does not keep %s", id, running, to),
			Remedy:  MissingTargetRemedy(id, to),
		}
	}

	check := v.checkResult(id)
	checkFailed := check != nil && check.Text != ""
	if includeChecks && checkFailed && v.Run.Kind == tracking.KindRollback {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  check.Reason,
			Member:  id,
			Message: check.Text,
			Remedy:  MissingTargetRemedy(id, to),
		}
	}
	return nil
}

// MissingTargetRemedy returns the advice for a member that lacks the rollback target to.
func MissingTargetRemedy(id, to string) string {
	return fmt.Sprintf("install %s on %s manually and start it, then try again; "+
		"or install a newer release, which brings all members to one version", to, id)
}

// CheckRollbackExclusions returns a refusal if a rollback cannot start. refusals has one entry for each member that is
// unable to roll back. A reachable member may be excluded only if it is unable to, and still counts toward the quorum.
func (v *View) CheckRollbackExclusions(refusals []*api.Refusal, excludedByOperator []string) error {
	// A fleet also excludes, automatically, the members that lack the target.
	excluded := excludedByOperator
	var unable []string
	for _, refusal := range refusals {
		unable = append(unable, refusal.Member)
		if v.Fleet && LacksTarget(refusal.Reason) {
			excluded = Union(excluded, []string{refusal.Member})
		}
	}
	anyRollsBack := len(v.Without(slices.Concat(unable, excluded)).Members) > 0

	// A member that cannot roll back blocks the rollback, unless it is excluded.
	var blocking []*api.Refusal
	for _, refusal := range refusals {
		if !slices.Contains(excluded, refusal.Member) {
			blocking = append(blocking, refusal)
		}
	}
	if len(blocking) > 0 {
		return refuseBlockedRollback(blocking, excluded, anyRollsBack)
	}
	if len(refusals) > 0 && !anyRollsBack {
		return refusals[0] // no member is left to roll back
	}

	// Excluding a member that could roll back follows the same rules as in an upgrade.
	return v.CheckExcludable(v.unjustifiedExclusions(excluded, unable))
}

// unjustifiedExclusions returns the members of excluded that could take part in the rollback. unable lists the members
// that are known to be unable to.
func (v *View) unjustifiedExclusions(excluded, unable []string) []string {
	// In a fleet, it is enough that the member does not keep the target, because whether it accepts the target's
	// archive shows only after the download.
	justified := unable
	if v.Fleet && len(excluded) > 0 {
		to := v.RollbackPlan().To
		lacking := memberIDsWhere(v.Members, func(id string) bool { return !slices.Contains(v.versionsOn(id), to) })
		justified = slices.Concat(unable, lacking)
	}
	return slices.DeleteFunc(slices.Clone(excluded), func(id string) bool { return slices.Contains(justified, id) })
}

// refuseBlockedRollback returns one refusal for blocking, the refusals of the members that cannot roll back and are not
// in excluded. anyRollsBack means that some other member can roll back.
func refuseBlockedRollback(blocking []*api.Refusal, excluded []string, anyRollsBack bool) *api.Refusal {
	first := blocking[0]
	if !LacksTarget(first.Reason) {
		return first
	}

	// The first member lacks the target. Name all such members, and offer to exclude them if any member is left.
	var lacking, messages []string
	for _, refusal := range blocking {
		if LacksTarget(refusal.Reason) {
			lacking = append(lacking, refusal.Member)
			messages = append(messages, refusal.Message)
		}
	}

	combined := *first
	combined.Message = strings.Join(messages, "; ")
	if anyRollsBack {
		combined.Remedy = fmt.Sprintf("%s; or roll back without %s: rollback%s",
			first.Remedy, strings.Join(lacking, " and "), forgetFlags(slices.Concat(excluded, lacking)))
	}
	return &combined
}

// LacksTarget reports whether the reason code means that a member has no binary to roll back to.
func LacksTarget(reason string) bool {
	return reason == reasons.NoPrevious || reason == reasons.PreviousIsRunning || reason == reasons.PreviousChanged
}

// OnlyVoter returns the single voter that remains if the members in without are excluded from a cluster with several
// voters, and otherwise "". That voter can transfer leadership only to an excluded member.
func (v *View) OnlyVoter(without []string) string {
	rest := v.Without(without)
	voters, _ := rest.Voters()
	if voters != 1 || v.HasNoSecondVoter() {
		return ""
	}

	for _, m := range rest.Members {
		if m.Voter {
			return string(m.ID)
		}
	}
	return ""
}

// Staying returns a phrase such as "m1 stays on 1.0" for each reachable member that r excludes and leaves on another
// version.
func (v *View) Staying(r *tracking.Run) []string {
	var all []string
	for _, id := range r.Forgotten {
		running := v.runningVersion(id)
		if v.Healthy(id) && running != "" && running != r.Archive.Version {
			all = append(all, id+" stays on "+running)
		}
	}
	return all
}
