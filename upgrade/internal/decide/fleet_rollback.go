package decide

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
)

// ByBakeTime begins Run.By of a rollback that the bake time has requested.
const ByBakeTime = "the bake time ("

// usable reports whether a target of the fleet is neither rejected nor older than a commit.
func (v View) usable(version string) bool {
	return !v.isRejected(version) && !v.precedes(version, v.limitHistory()[0])
}

// unfinished reports whether an upgrade to version has begun since the last finished run.
func (v View) unfinished(version string) bool {
	r := v.Run // a released binary does not note the run on record in Unfinished
	return slices.Contains(r.Fleet.Unfinished, version) ||
		r.Kind != tracking.KindRollback && version == r.Archive.Version && !r.Started.IsZero() && !finished(r)
}

// goodTarget is the latest target of the fleet that is usable; "" if there is none.
func (v View) goodTarget() string {
	for _, version := range []string{v.Run.Fleet.Target.Version, v.Run.Fleet.Before.Version} {
		if v.usable(version) {
			return version
		}
	}
	return ""
}

// recordedTarget is where a fleet rolls back to while no run works: the target that held before the run that is
// undone. It is "" if there was none.
func (v View) recordedTarget() string {
	f := v.Run.Fleet
	if good := v.goodTarget(); good != f.Target.Version || v.aheadOfTarget() != "" {
		return good
	}
	if !v.usable(f.Before.Version) {
		return ""
	}
	return f.Before.Version
}

// aheadOfTarget returns a version that an unfinished upgrade or rollback has left on a member; "" if there is none.
// A version that came with the image of a machine does not count, unless it is rejected.
func (v View) aheadOfTarget() string {
	r, target := v.Run, v.Run.Fleet.Target.Version
	if target == "" || finished(r) && r.Kind != tracking.KindRollback {
		return ""
	}
	for _, m := range v.Members {
		switch runs, last := v.runs(string(m.ID)), v.Reports[string(m.ID)].Last; {
		case runs == "" || runs == target:
		case v.unfinished(runs):
			return runs // also on a member that has missed its heartbeats since
		case !v.answers(m) || v.precedes(runs, target):
		case v.isRejected(runs), last != nil && last.Version == runs:
			return runs
		}
	}
	return ""
}

// ArchiveOf returns the archive that the fleet of r keeps of version; zero if it keeps none.
func ArchiveOf(r tracking.Run, version string) tracking.Archive {
	for _, a := range []tracking.Archive{r.Fleet.Target, r.Fleet.Before} {
		if a.Version == version && a.Digest != "" {
			return a
		}
	}
	return tracking.Archive{}
}

// WithArchive returns r with the archive that members may have to fetch for it. On record a rollback names none.
func WithArchive(r tracking.Run) tracking.Run {
	if r.Kind == tracking.KindRollback && r.Status == tracking.Working {
		if a := ArchiveOf(r, r.Archive.Version); a.Digest != "" {
			r.Archive = a
		}
	}
	return r
}

// mayFetch reports whether a member can try to roll back to version by the fleet's archive.
func (v View) mayFetch(id, version string) bool {
	return ArchiveOf(v.Run, version).Digest != "" && (id == v.Self || v.Supports(id, FeatureFleetRollback))
}

// fetches reports whether the rollback waits for a member that is getting the archive. In a large fleet that takes
// longer than Patience. A member that fails to get it reports a Lack.
func (v View) fetches(id string) bool {
	r, lack := v.Run, v.Reports[id].Lacks
	return r.Kind == tracking.KindRollback && v.mayFetch(id, r.Archive.Version) &&
		!slices.Contains(v.has(id), r.Archive.Version) && (lack == nil || lack.Run != r.ID) &&
		v.Local.Waits[id] < v.Plan.Rules.MemberTimeout/4
}

// unattended reports whether by is the bake time of a fleet. Nobody is there to relax the limits of its rollback.
func (v View) unattended(by string) bool { return v.Fleet && strings.HasPrefix(by, ByBakeTime) }

// awaitingEviction counts the members that have missed their heartbeats, and were not restarted by this run.
func (v View) awaitingEviction() (n int) {
	for _, id := range v.outage().order {
		if !v.Healthy(id) && v.Run.Turn(id) == nil && v.LastWord(id) == nil && v.failure(id) == nil {
			n++
		}
	}
	return n
}

// EarlierInFleet says what a fleet cannot do because of binaries without FeatureFleetRollback; "" if it has none.
// staged is the version of the staged binary if that lacks the feature, and otherwise "".
func (v View) EarlierInFleet(staged string) string {
	earlier := those(v.Members, func(id string) bool {
		return id != v.Self && v.Reports[id].Boot != "" && !v.Supports(id, FeatureFleetRollback)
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
