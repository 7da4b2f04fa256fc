package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// usable reports whether a fleet may install or roll back to version: the version was not itself rolled back, and is
// not older than the permanent minimum for the shared data, which a commit sets.
func (v *View) usable(version string) bool {
	return !v.isRejected(version) && !v.precedes(version, v.limitHistory()[0])
}

// unfinished reports whether an upgrade to version has begun since the last finished run. Some members may then run
// version although the fleet never adopted it.
func (v *View) unfinished(version string) bool {
	r := v.Run // older library versions do not add the current run to Unfinished
	return slices.Contains(r.Fleet.Unfinished, version) ||
		r.Kind != tracking.KindRollback && version == r.Archive.Version && !r.Started.IsZero() && !finished(&r)
}

// latestUsableTarget returns the most recent version that the fleet has adopted and may still run, because it was
// neither rolled back nor ruled out by a commit, or "" if there is none. The destination of a rollback that the
// database has lost takes precedence over the recorded versions.
func (v *View) latestUsableTarget() string {
	if to := v.lostRollback().BackTo; to != "" && v.usable(to) {
		return to
	}
	for _, version := range []string{v.Run.Fleet.Target.Version, v.Run.Fleet.Before.Version} {
		if v.usable(version) {
			return version
		}
	}
	return ""
}

// ranBefore returns the version that a fleet ran before the upgrade to release began, which a rollback of release
// restores. That is the fleet's target version, unless all members ran another one, for example from new images. It
// skips versions that were rolled back or that a commit has ruled out, and returns "" if none is left.
func (v *View) ranBefore(release string) string {
	last := Before(v.Run.Ran, release)
	if v.Fleet && last != "" && release != v.Run.Fleet.Target.Version && v.usable(last) {
		return last
	}
	return v.latestUsableTarget()
}

// RanAtStart returns the history of versions that ran on all members (Run.Ran) for an upgrade that begins now. Members
// of a fleet that have missed their heartbeats do not count, since they may be replaced machines. The version that all
// members run now is appended, so that a rollback returns to it. A version from an unfinished upgrade is appended only
// if the unreachable members run it too.
func (v *View) RanAtStart() []string {
	if all := v.sharedVersion(v.reportingIDs()); v.Fleet && (!v.unfinished(all) || v.sharedVersion(v.participantIDs()) != "") {
		return v.historyWith(all)
	}
	return v.Run.Ran
}

// recordedTarget returns the version to which a fleet would roll back between runs, according to the record, or "" if
// there is none. Normally that is the version before the fleet's current target. If members run a release beyond that
// target, it is the version before that release. If the target was already rolled back, it is the latest good version.
func (v *View) recordedTarget() string {
	f := v.Run.Fleet
	if release, before := v.aheadOfTarget(); release != "" {
		return before
	}
	if good := v.latestUsableTarget(); good != f.Target.Version || v.lostRollback().Version != "" {
		return good
	}
	if !v.usable(f.Before.Version) {
		return ""
	}
	return f.Before.Version
}

// aheadOfTarget returns a release that members run beyond the fleet's target, and the version that ran before it. A
// rollback undoes that release instead of the target. release is "" if there is none.
//
// The release may come from an unfinished run, or from a run that the record has lost. A version that came with a
// machine image counts only if it is rejected, or all members run it.
func (v *View) aheadOfTarget() (release, before string) {
	r := v.Run
	target := cmp.Or(v.lostRollback().BackTo, r.Fleet.Target.Version)
	settled := finished(&r) && r.Kind != tracking.KindRollback
	if target == "" {
		return "", ""
	}
	all := v.sharedVersion(v.reportingIDs())
	for _, m := range v.Members {
		runs := v.runningVersion(string(m.ID))
		previous := v.previousVersion(string(m.ID))
		last := v.Reports[string(m.ID)].Last
		switch {
		case runs == "" || runs == target || runs == release:
		case !settled && v.unfinished(runs):
			return runs, v.ranBefore(runs) // also on a member that has missed its heartbeats since
		case !v.isHealthy(m) || v.precedes(runs, target) || v.precedes(runs, release):
		case !settled && (v.isRejected(runs) || last != nil && last.Version == runs):
			release = runs
			before = previous
		case slices.Contains(r.Fleet.Past, runs) && settled: // an upgrade to an older version has skipped the member
		case previous != "" && !v.precedes(previous, target), runs == all && v.precedes(target, runs):
			release = runs
			before = previous
		}
	}
	// Fall back to the fleet's latest good version if the member's previous binary is unsuitable for the whole fleet.
	lacks := func(id string) bool { return !slices.Contains(v.versionsOn(id), before) }
	if before == "" || v.precedes(before, target) || !v.usable(before) ||
		findOutcome(r.Fleet.Outcomes, before).Version == "" && slices.ContainsFunc(v.reportingIDs(), lacks) {
		before = v.latestUsableTarget()
	}
	return release, before
}

// previousVersion returns the version that a member keeps for a rollback, or "" if it has reported none.
func (v *View) previousVersion(id string) string {
	if id == v.Self {
		return v.Local.Previous
	}
	return v.Reports[id].Previous
}

// ArchiveOf returns the fleet's stored archive of version according to r, or the zero Archive if there is none.
func ArchiveOf(r *tracking.Run, version string) tracking.Archive {
	for _, a := range []tracking.Archive{r.Fleet.Target, r.Fleet.Before, lastGoodArchive(r)} {
		if a.Version == version && a.Digest != "" {
			return a
		}
	}
	return tracking.Archive{}
}

// WithArchive returns r with Archive set to the archive that members may have to fetch. This matters only for a
// rollback, whose record names no archive.
func WithArchive(r tracking.Run) tracking.Run {
	if r.Kind == tracking.KindRollback && r.Status == tracking.Working {
		if a := ArchiveOf(&r, r.Archive.Version); a.Digest != "" {
			r.Archive = a
		}
	}
	return r
}

// mayFetch reports whether a member can try to roll back to version by downloading the fleet's archive.
func (v *View) mayFetch(id, version string) bool {
	return ArchiveOf(&v.Run, version).Digest != "" && (id == v.Self || v.Supports(id, features.FleetRollback))
}

// awaitsRollbackFetch reports whether a rollback is still waiting for a member to download the target's archive. In a
// large fleet that takes longer than SkipTimeout. A member whose download fails reports that in Report.Lacks.
func (v *View) awaitsRollbackFetch(id string) bool {
	r := v.Run
	lack := v.Reports[id].Lacks
	return r.Kind == tracking.KindRollback && v.mayFetch(id, r.Archive.Version) &&
		!slices.Contains(v.versionsOn(id), r.Archive.Version) && (lack == nil || lack.Run != r.ID) &&
		v.Local.WaitedFor[id] < v.Plan.Rules.MemberTimeout/4
}

// unattended reports whether the requester name by identifies a fleet's automatic rollback during the bake time. No
// operator is present to relax the limits of such a rollback.
func (v *View) unattended(by string) bool { return v.Fleet && isBakeTime(by) }

// exemptFromMaxDown returns how many unreachable members do not count toward Rollout.MaxDown: the one that vanished in
// its rollback turn and, in an automatic rollback during the bake time, those that have had no turn.
func (v *View) exemptFromMaxDown() (n int) {
	unattended := v.unattended(v.Run.By)
	lost := v.wave().Lost
	for _, id := range v.outage().order {
		untouched := v.TurnResult(id) == nil && v.failure(id) == nil
		if !v.Healthy(id) && v.Run.Turn(id) == nil && (id == lost || unattended && untouched) {
			n++
		}
	}
	return n
}

// lostMemberTimeLeft returns how much longer a fleet's rollback waits for the member of t, which has missed its
// heartbeats since its restart. In total it waits as long as a start may take. ok is false for any other turn, and for
// a member that an operator has excluded.
func (v *View) lostMemberTimeLeft(t tracking.Turn) (left time.Duration, ok bool) {
	back := v.Run.Kind == tracking.KindRollback || v.Run.GoesBack()
	if !v.Fleet || !back || !isRestarting(t) || v.Healthy(t.Member) || t.Budget == 0 || v.mayStillRestart(t) {
		return 0, false
	}
	absent := v.Local.AbsentFor[t.Member]
	if w := v.waitOf(t.Member); w != nil && !v.Leads() { // an estimate for the status: only the leader watches it
		absent = max(absent, v.Now.Sub(w.Since))
	}
	left = min(v.turnEnds(t).Sub(v.Now), max(t.Confirm, SkipTimeout)-absent)
	if _, member := v.MemberOf(t.Member); !member {
		left = min(left, t.Confirm-v.Local.InStateFor[t.Member])
	}
	return max(left, 0), true
}

// endLostTurn ends the turn of a member that vanished after its restart and is holding up a rollback. The rollback
// continues without one such member. A second one counts as a failure unless the first serves again, because the
// rollback target may be crashing them.
func (v *View) endLostTurn(t tracking.Turn) Step {
	w := v.wave()
	first, member := v.MemberOf(w.Lost)
	if returned := member && v.serves(first); w.Lost != "" && w.Lost != t.Member && !returned {
		return v.handleFailedTurn(t, reasons.Vanished, fmt.Sprintf("%s stopped sending heartbeats after its restart into %s, "+
			"as %s did before; that binary may have crashed them", t.Member, v.RunVersion(), w.Lost))
	}
	s := v.dropTurn(t.Member, "member.abandoned", "stopped sending heartbeats after its restart; no longer waited for")
	if v.Run.Kind == tracking.KindRollback {
		w.Lost = t.Member
		s.Run.Wave = w
	}
	return s
}

// OlderLibraryWarning returns sentences that warn of the limitations of binaries without features.FleetRollback, or "" if
// the fleet has none. staged is the version of the staged binary if it lacks the feature, and otherwise "".
func (v *View) OlderLibraryWarning(staged string) string {
	earlier := memberIDsWhere(v.Members, func(id string) bool {
		return id != v.Self && v.Reports[id].Boot != "" && !v.Supports(id, features.FleetRollback)
	})
	if staged != "" {
		earlier = slices.Insert(earlier, 0, "release "+staged)
	}
	if !v.Fleet || len(earlier) == 0 {
		return ""
	}
	return ". Built with an earlier version of the library: " + list(earlier, ", ") + ". " +
		"Such a binary rolls back only to a binary that it keeps, chooses the rollback target by what members keep, " +
		"cuts no hanging requests, stays the leader when it hangs, and cannot recover from a failed migration"
}
