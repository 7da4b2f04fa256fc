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

// A rollback takes all members to one version (see history.go), and skips those that already run it.
//
//   - A fleet follows its record, which names the target even if no member keeps it: see fleet_rollback.go.
//   - A version that was rolled back (see rejected.go), or is newer than the running one, is a target only if an
//     operator names it.
//   - A member that cannot roll back may be excluded, and still counts toward the quorum while it is reachable. If only
//     one voter rolls back, it must transfer leadership to an excluded member. Older library versions cannot do that,
//     so the rollback is then refused.
//   - A finished rollback is not repeated, since a second request may only mean that the reply was lost. If it undid a
//     release that stopped halfway, the version before is still kept, and an operator can name it.

// LeadsForward reports whether a rollback to version to would actually move forward: to the release that the recorded
// rollback undid, or to one that is newer than the members run. Undoing the recorded upgrade never counts, whatever the
// version numbers are.
func (v *View) LeadsForward(to string) bool {
	r := v.Run
	back := r.Kind == tracking.KindRollback
	switch lost := v.lostRollback(); {
	case to == "", r.GoesBack(), r.Status == tracking.Working, back && to == r.Archive.Version:
		return false
	case to == lost.BackTo && v.precedes(to, lost.Version) && v.AnyRuns(to): // also if old images have joined since
		return false
	case to == r.From && (back || !r.Started.IsZero() && v.AnyRuns(v.RunVersion())):
		return back
	}
	newer := false
	for _, m := range v.Members {
		if order, ok := version.Compare(to, v.runningVersion(string(m.ID))); ok && order < 0 {
			return false
		} else if ok && order > 0 {
			newer = true
		}
	}
	return newer
}

// RollbackPlan returns what a rollback would do now: its target, the members that would roll back, and those that
// cannot. Both the status and the rollback itself are built from this result, so they cannot disagree.
func (v *View) RollbackPlan() api.StatusRollback {
	r := v.Run
	w := api.StatusRollback{To: v.rollbackTarget(), Members: []string{}, Cannot: []string{}}
	w.ByName = v.explicitTargets(w.To)
	w.LastGood = v.keptLastGood()
	w.Unhealthy = r.Unhealthy
	if slices.Contains(w.ByName, v.NamedTarget) {
		w.To = v.NamedTarget
	}
	if w.To == "" {
		return w
	}
	rebuilt := v.Local.Rebuilt && v.sharedVersion(v.reportingIDs()) == w.To
	for _, m := range v.Members {
		id := string(m.ID)
		switch {
		case slices.Contains(r.Forgotten, id) && (r.Status == tracking.Working || !v.Healthy(id)):
		case v.runningVersion(id) == "":
		case v.runningVersion(id) == w.To && (!rebuilt || r.Kind == tracking.KindRollback && v.Finished(id)):
		case v.mayRollBack(id, w.To, false):
			w.Members = append(w.Members, id)
		default:
			w.Cannot = append(w.Cannot, id)
		}
	}
	if len(w.Cannot) > 0 && v.neverRanOnAll(w.To) && w.To != v.recordedTarget() && !slices.Contains(w.ByName, w.To) {
		return api.StatusRollback{Members: []string{}, Cannot: []string{}, ByName: w.ByName}
	}
	w.Further = r.Kind == tracking.KindRollback && r.Status == tracking.Finished && !v.AnyOffTarget()
	return w
}

// PossibleRollback returns the result of RollbackPlan, with members that made an irreversible migration listed as
// unable to roll back. If no member is left, the result has no target.
func (v *View) PossibleRollback() api.StatusRollback {
	w := v.RollbackPlan()
	able := func(id string) bool { return v.mayRollBack(id, w.To, v.irreversible(id)) }
	barred := slices.DeleteFunc(slices.Clone(w.Members), able)
	w.Members = slices.DeleteFunc(w.Members, func(id string) bool { return !able(id) })
	w.Cannot = append(w.Cannot, barred...)

	if len(barred) > 0 && len(w.Members) == 0 || v.tooOld(w.To) && len(w.Cannot) > 0 {
		w.To = ""
		w.Further = false
	}
	return w
}

// mayRollBack reports whether the record permits the rollback of a member to the version to. migrated adds the member's
// own call of NoWayBack to the facts.
func (v *View) mayRollBack(id, to string, migrated bool) bool {
	inTurn := v.Run.Turn(id) != nil // its report is incomplete then
	available := inTurn || slices.Contains(v.versionsOn(id), to) || v.mayFetch(id, to)
	return reversal.Decide(reversal.Facts{
		reversal.NoTarget: !available,
		reversal.Migrated: migrated || v.tooOld(to),
	}, reversal.OnRequest).Allows()
}

// irreversible reports whether the binary of a member has forbidden a rollback by calling NoWayBack. It is false in a
// fleet: see tooOld.
func (v *View) irreversible(id string) bool {
	if id == v.Self {
		return v.Local.Irreversible
	}
	return v.Reports[id].NoWayBack != "" && v.Reports[id].NoWayBack == v.Reports[id].Boot
}

// rollbackTarget returns the version that a rollback restores by default, or "" if there is none. The record may come
// from a backup, so a recorded version counts only while a member runs or keeps it. A fleet detects an old record in
// another way, and follows its recorded targets.
func (v *View) rollbackTarget() string {
	r := v.Run
	back := r.Kind == tracking.KindRollback
	switch {
	case v.Committed():
		return ""
	case r.GoesBack():
		return r.Back.To
	case r.Status == tracking.Working && back, v.ResumesRollback():
		return r.Archive.Version
	case r.Status == tracking.Working:
		return v.versionBeforeRun()
	case r.Status == tracking.Finished && back && !v.AnyOffTarget():
		if to := v.TargetFromHistory(); to != r.From { // a repeated rollback does not undo itself
			return to
		}
		return ""
	case r.Status == tracking.Finished && back && v.anyHas(r.Archive.Version) && !v.rollbackLost(r.Archive.Version):
		_, before := v.aheadOfTarget()
		return cmp.Or(before, r.Archive.Version) // for the members that are not there yet
	}
	to := v.TargetFromHistory()
	if to == "" && v.Local.Rebuilt {
		return v.Local.Previous
	}
	return to
}

// ResumesRollback reports whether a new rollback request would continue the failed rollback in the record.
func (v *View) ResumesRollback() bool {
	return v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Failed && v.anyHas(v.Run.Archive.Version)
}

// AllOnTarget reports whether all reachable members, except those in without, run the current run's target version. It
// is false if there are none.
func (v *View) AllOnTarget(without []string) bool {
	rest := slices.DeleteFunc(v.reportingIDs(), func(id string) bool { return slices.Contains(without, id) })
	return len(rest) > 0 && !slices.ContainsFunc(rest, func(id string) bool { return v.runningVersion(id) != v.Run.Archive.Version })
}

// neverRanOnAll reports whether version is missing from an up-to-date history of the versions that ran on all members.
// Such a version is left over from a release that stopped half-way. It is no rollback target if some members lack it.
func (v *View) neverRanOnAll(version string) bool {
	ran := v.Run.Ran
	return len(ran) > 0 && ran[len(ran)-1] == v.sharedVersion(v.reportingIDs()) && !slices.Contains(ran, version)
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
	return ArchiveOf(&v.Run, version).Digest != "" ||
		v.anyMember(func(id string) bool { return slices.Contains(v.versionsOn(id), version) })
}

// VersionUndoneBy returns the version that a rollback to version to would replace. It prefers a release that members
// run beyond the fleet's target, then the fleet's recorded versions, then the last run's release, and then any other
// running version.
func (v *View) VersionUndoneBy(to string) string {
	ahead, _ := v.aheadOfTarget()
	switch f, lost := v.Run.Fleet, v.lostRollback(); {
	case ahead != "" && ahead != to:
		return ahead
	case lost.Version != "" && lost.BackTo == to:
		return lost.Version
	case f.Target.Version != "" && f.Target.Version != to: // whatever the members run
		return f.Target.Version
	case f.Undone != "" && f.Undone != to:
		return f.Undone
	}
	if brought := v.RunVersion(); brought != to && !v.Run.Started.IsZero() && v.AnyRuns(brought) {
		return brought
	}
	for _, id := range v.reportingIDs() {
		if version := v.runningVersion(id); version != to {
			return version
		}
	}
	return to
}

// KnownObstacle returns a refusal if a member's report shows that it cannot roll back to version to, and otherwise nil.
// If checked is set, a check that the member failed in the recorded rollback counts too.
func (v *View) KnownObstacle(id, to string, checked bool) *api.Refusal {
	refusal := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious, Member: id, Remedy: MissingTargetRemedy(id, to),
		Message: fmt.Sprintf("%s runs %s, and does not keep %s", id, v.runningVersion(id), to)}
	if v.irreversible(id) && v.runningVersion(id) != to {
		refusal.Reason = reasons.DataNotReadable
		refusal.Remedy = "install a fixed release"
		refusal.Message = fmt.Sprintf("%s cannot roll back to %s: %s has migrated its data", id, to, v.runningVersion(id))
		return refusal
	}
	if v.runningVersion(id) != "" && !slices.Contains(v.versionsOn(id), to) && !v.mayFetch(id, to) {
		return refusal
	}
	if c := v.checkResult(id); checked && c != nil && c.Text != "" && v.Run.Kind == tracking.KindRollback {
		refusal.Reason = c.Reason
		refusal.Message = c.Text
		return refusal
	}
	return nil
}

// MissingTargetRemedy returns the advice for a member that lacks the rollback target to.
func MissingTargetRemedy(id, to string) string {
	return fmt.Sprintf("install %s on %s manually and start it, then try again; "+
		"or install a newer release, which brings all members to one version", to, id)
}

// CheckRollbackExclusions returns a refusal if a rollback cannot start. cannot has the refusals of the members that are
// unable to roll back, and without lists the members that the operator excludes. A reachable member may be excluded
// only if it cannot roll back, and still counts toward the quorum.
func (v *View) CheckRollbackExclusions(cannot []*api.Refusal, without []string) error {
	if v.Fleet { // a fleet automatically skips members that lack the target
		for _, refusal := range cannot {
			if LacksTarget(refusal.Reason) {
				without = Union(without, []string{refusal.Member})
			}
		}
	}
	var stay, lacking, why []string
	var first *api.Refusal
	for _, refusal := range cannot {
		stay = append(stay, refusal.Member)
		if first == nil && !slices.Contains(without, refusal.Member) {
			first = refusal
		}
	}
	others := len(v.Without(slices.Concat(stay, without)).Members) > 0
	if first == nil && !others && len(cannot) > 0 {
		return cannot[0] // no member would roll back
	}
	if first == nil {
		if v.Fleet && len(without) > 0 { // whether these accept the archive shows only after they have fetched it
			to := v.RollbackPlan().To
			stay = append(stay, memberIDsWhere(v.Members, func(id string) bool { return !slices.Contains(v.versionsOn(id), to) })...)
		}
		return v.CheckExcludable(slices.DeleteFunc(slices.Clone(without), func(id string) bool { return slices.Contains(stay, id) }))
	}
	if !LacksTarget(first.Reason) {
		return first
	}
	for _, refusal := range cannot {
		if LacksTarget(refusal.Reason) && !slices.Contains(without, refusal.Member) {
			lacking = append(lacking, refusal.Member)
			why = append(why, refusal.Message)
		}
	}
	all := *first
	all.Message = strings.Join(why, "; ")
	if others {
		all.Remedy = fmt.Sprintf("%s; or roll back without %s: rollback%s", first.Remedy,
			strings.Join(lacking, " and "), forgetFlags(slices.Concat(without, lacking)))
	}
	return &all
}

// LacksTarget reports whether the reason code means that a member has no binary to roll back to.
func LacksTarget(reason string) bool {
	return reason == reasons.NoPrevious || reason == reasons.PreviousIsRunning || reason == reasons.PreviousChanged
}

// OnlyVoter returns the single voter that remains if the members in without are excluded from a cluster with several
// voters, and otherwise "". That voter can transfer leadership only to an excluded member.
func (v *View) OnlyVoter(without []string) string {
	rest := v.Without(without)
	if n, _ := rest.Voters(); n != 1 || v.HasNoSecondVoter() {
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
		if version := v.runningVersion(id); v.Healthy(id) && version != "" && version != r.Archive.Version {
			all = append(all, id+" stays on "+version)
		}
	}
	return all
}
