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
)

// LeadsForward reports whether a rollback to that version would bring back a release that was left: the one that the rollback
// on record has undone, or one that is newer than what runs. An upgrade on record can be undone, whatever its version is called.
func (v View) LeadsForward(to string) bool {
	r := v.Run
	back := r.Kind == tracking.KindRollback
	switch lost := v.lostRollback(); {
	case to == "", r.GoesBack(), r.Status == tracking.Working, back && to == r.Archive.Version:
		return false
	case to == lost.BackTo && v.precedes(to, lost.Version) && v.AnyRuns(to): // also if old images have joined since
		return false
	case to == r.From && (back || !r.Started.IsZero() && v.AnyRuns(v.Brought())):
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

// WayBack says what a rollback would do now. The status is made from this, and so is the run that an
// operator begins, so the two cannot differ.
func (v View) WayBack() api.StatusRollback {
	r := v.Run
	w := api.StatusRollback{To: v.rollbackTarget(), Members: []string{}, Cannot: []string{}}
	if w.ByName = v.explicitTargets(w.To); slices.Contains(w.ByName, v.Named) {
		w.To = v.Named
	}
	if w.To == "" {
		return w
	}
	rebuilt := v.Local.Rebuilt && v.sharedVersion(v.reportingIDs()) == w.To
	for _, m := range v.Members {
		id := string(m.ID)
		switch has := v.versionsOn(id); {
		case slices.Contains(r.Forgotten, id) && (r.Status == tracking.Working || !v.Healthy(id)):
		case v.runningVersion(id) == "":
		case v.runningVersion(id) == w.To && (!rebuilt || r.Kind == tracking.KindRollback && v.Finished(id)):
		case v.tooOld(w.To):
			w.Cannot = append(w.Cannot, id)
		case slices.Contains(has, w.To), v.mayFetch(id, w.To), r.Turn(id) != nil: // a report is incomplete during a turn
			w.Members = append(w.Members, id)
		default:
			w.Cannot = append(w.Cannot, id)
		}
	}
	if len(w.Cannot) > 0 && v.neverRanOnAll(w.To) && w.To != v.recordedTarget() && !slices.Contains(w.ByName, w.To) {
		return api.StatusRollback{Members: []string{}, Cannot: []string{}, ByName: w.ByName}
	}
	w.Further = r.Kind == tracking.KindRollback && r.Status == tracking.Finished && !v.Strayed()
	return w
}

// PossibleRollback is WayBack without what NoWayBack rules out. If that leaves no member, it has no target.
func (v View) PossibleRollback() api.StatusRollback {
	w := v.WayBack()
	barred := slices.DeleteFunc(slices.Clone(w.Members), func(id string) bool { return !v.irreversible(id) })
	w.Members, w.Cannot = slices.DeleteFunc(w.Members, v.irreversible), append(w.Cannot, barred...)
	if len(barred) > 0 && len(w.Members) == 0 || v.tooOld(w.To) && len(w.Cannot) > 0 {
		w.To, w.Further = "", false
	}
	return w
}

// irreversible reports whether the binary of a member has called NoWayBack. It is false in a fleet: see tooOld.
func (v View) irreversible(id string) bool {
	if id == v.Self {
		return v.Local.Irreversible
	}
	return v.Reports[id].NoWayBack != "" && v.Reports[id].NoWayBack == v.Reports[id].Boot
}

// rollbackTarget is the version that a rollback goes to; "" if there is none. The record
// may be older than the members' programs, so a version on record counts only while a
// member runs or keeps it. A fleet notices an old record in another way, and goes by its targets.
func (v View) rollbackTarget() string {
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
	case r.Status == tracking.Finished && back && !v.Strayed():
		if to := v.BackTo(); to != r.From { // a repeated rollback does not undo itself
			return to
		}
		return ""
	case r.Status == tracking.Finished && back && v.anyHas(r.Archive.Version) && !v.rollbackLost(r.Archive.Version):
		_, before := v.aheadOfTarget()
		return cmp.Or(before, r.Archive.Version) // for the members that are not there yet
	}
	to := v.BackTo()
	if to == "" && v.Local.Rebuilt {
		return v.Local.Previous
	}
	return to
}

// ResumesRollback reports whether a rollback goes on with the one on record, which has failed.
func (v View) ResumesRollback() bool {
	return v.Run.Kind == tracking.KindRollback && v.Run.Status == tracking.Failed && v.anyHas(v.Run.Archive.Version)
}

// AllBack reports whether the members that answer run the version of the run on record, but
// for those that are left out.
func (v View) AllBack(without []string) bool {
	rest := slices.DeleteFunc(v.reportingIDs(), func(id string) bool { return slices.Contains(without, id) })
	return len(rest) > 0 && !slices.ContainsFunc(rest, func(id string) bool { return v.runningVersion(id) != v.Run.Archive.Version })
}

// neverRanOnAll reports whether the history is up to date and lacks version: it is left
// over from a release that stopped half-way.
func (v View) neverRanOnAll(version string) bool {
	ran := v.Run.Ran
	return len(ran) > 0 && ran[len(ran)-1] == v.sharedVersion(v.reportingIDs()) && !slices.Contains(ran, version)
}

// runningVersion is the version that a member runningVersion, by its own word; "" if it has not said.
func (v View) runningVersion(id string) string {
	if id == v.Self {
		return v.Local.Version
	}
	return v.Reports[id].Version
}

// anyHas reports whether a member runs or keeps version, or the fleet has its archive.
func (v View) anyHas(version string) bool {
	if ArchiveOf(v.Run, version).Digest != "" {
		return true
	}
	for _, m := range v.Members {
		if slices.Contains(v.versionsOn(string(m.ID)), version) {
			return true
		}
	}
	return false
}

// Undone is the version that a rollback to another one takes members away from.
func (v View) Undone(to string) string {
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
	if brought := v.Brought(); brought != to && !v.Run.Started.IsZero() && v.AnyRuns(brought) {
		return brought
	}
	for _, id := range v.reportingIDs() {
		if version := v.runningVersion(id); version != to {
			return version
		}
	}
	return to
}

// KnownObstacle says why a member cannot go back to the version to, from its report alone; nil
// if nothing is known. With checked, what it found in the failed rollback on record counts too.
func (v View) KnownObstacle(id, to string, checked bool) *api.Refusal {
	refusal := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious, Member: id, Remedy: ByHandOrForward(id, to),
		Message: fmt.Sprintf("%s runs %s, and does not keep %s", id, v.runningVersion(id), to)}
	if v.irreversible(id) && v.runningVersion(id) != to {
		refusal.Reason, refusal.Remedy = reasons.DataNotReadable, "install a fixed release"
		refusal.Message = fmt.Sprintf("%s cannot roll back to %s: %s has migrated its data", id, to, v.runningVersion(id))
		return refusal
	}
	if v.runningVersion(id) != "" && !slices.Contains(v.versionsOn(id), to) && !v.mayFetch(id, to) {
		return refusal
	}
	if c := v.checkResult(id); checked && c != nil && c.Text != "" && v.Run.Kind == tracking.KindRollback {
		refusal.Reason, refusal.Message = c.Reason, c.Text
		return refusal
	}
	return nil
}

// ByHandOrForward is the remedy for a member that does not keep the version to.
func ByHandOrForward(id, to string) string {
	return fmt.Sprintf("install %s on %s manually and start it, then try again; "+
		"or install a newer release, which brings all members to one version", to, id)
}

// Leavable says why a rollback cannot begin, given the members that cannot go back and those
// that the operator goes on without. A member that answers is left out only if it cannot go
// back. It still counts for the quorum.
func (v View) Leavable(cannot []*api.Refusal, without []string) error {
	if v.Fleet { // it leaves out those that keep nothing, unasked
		for _, refusal := range cannot {
			if refusedForMissingTarget(refusal) {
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
		return cannot[0] // nobody would go back
	}
	if first == nil {
		if v.Fleet && len(without) > 0 { // whether these accept the archive shows only after they have fetched it
			to := v.WayBack().To
			stay = append(stay, memberIDsWhere(v.Members, func(id string) bool { return !slices.Contains(v.versionsOn(id), to) })...)
		}
		return v.Forgettable(slices.DeleteFunc(slices.Clone(without), func(id string) bool { return slices.Contains(stay, id) }))
	}
	if !refusedForMissingTarget(first) {
		return first
	}
	for _, refusal := range cannot {
		if refusedForMissingTarget(refusal) && !slices.Contains(without, refusal.Member) {
			lacking, why = append(lacking, refusal.Member), append(why, refusal.Message)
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

func refusedForMissingTarget(refusal *api.Refusal) bool { return LacksTarget(refusal.Reason) }

// LacksTarget reports whether reason says that a member has no program to go back to.
func LacksTarget(reason string) bool {
	return reason == reasons.NoPrevious || reason == reasons.PreviousIsRunning || reason == reasons.PreviousChanged
}

// OnlyVoter returns the one voter that takes part in a run without those members, if the
// cluster has others; "" otherwise. It can hand leadership only to a member that was left out.
func (v View) OnlyVoter(without []string) string {
	rest := v.Without(without)
	if n, _ := rest.Voters(); n != 1 || v.Unvoted() {
		return ""
	}
	for _, m := range rest.Members {
		if m.Voter {
			return string(m.ID)
		}
	}
	return ""
}

// Staying says what the members run that answer, and that the run r goes on without.
func (v View) Staying(r tracking.Run) []string {
	var all []string
	for _, id := range r.Forgotten {
		if version := v.runningVersion(id); v.Healthy(id) && version != "" && version != r.Archive.Version {
			all = append(all, id+" stays on "+version)
		}
	}
	return all
}
