package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
)

// Which version a rollback goes to is one answer for the whole cluster: the last one
// that ran on all members before what runs now. The record has those versions
// (Run.Ran); each member keeps their programs. Where a program of an earlier version
// has led meanwhile the record may lack them: then what the members keep tells.

// Before returns the latest of ran that is not version; "" if there is none.
func Before(ran []string, version string) string {
	for _, v := range slices.Backward(ran) {
		if v != version {
			return v
		}
	}
	return ""
}

// BackTo is the version that a rollback goes to now; "" if there is none. Members that
// do not answer, or have not said yet what they run, have no say.
func (v View) BackTo() string {
	if to := v.recordedTarget(); to != "" {
		return to
	}
	all := v.sharedVersion(v.reportingIDs())
	if v.Run.Kind != tracking.KindRollback && v.Run.Status == tracking.Failed && all != v.Run.Archive.Version && v.AnyRuns(v.Brought()) {
		return v.versionBeforeRun() // whoever has got the release may be silent now
	}
	if all != "" {
		return v.commonVersionBefore(all)
	}
	if target := v.Run.Fleet.Target.Version; target != "" && finished(v.Run) { // whatever else some members run
		return v.commonVersionBefore(target)
	}
	if now := v.settledVersion(); now != "" {
		return v.commonVersionBefore(now)
	}
	return v.commonVersionBefore("")
}

// UpgradeFrom is the version that an upgrade to another one begins with, and that a rollback
// goes to after it; that of this member where none is known to have run on all.
func (v View) UpgradeFrom(to string) string {
	if all := v.sharedVersion(v.reportingIDs()); all != "" {
		return all
	}
	return cmp.Or(v.commonVersionBefore(to), v.Local.Version)
}

// settledVersion is the last version that ran on all members, where nobody has got another one
// since: the members that run something else were taken back by hand, to something older.
// A release that stopped half-way leaves that version kept where it was put in place.
func (v View) settledVersion() string {
	last := v.commonVersionBefore("")
	for _, id := range v.reportingIDs() {
		has := v.versionsOn(id)
		switch {
		case last == "" || len(has) == 0:
			return ""
		case has[0] == last:
		case slices.Contains(has, last) || !v.older(has[0], last):
			return ""
		}
	}
	return last
}

// older reports whether version came before last, by the history or by its name.
func (v View) older(runs, last string) bool {
	if runs == Before(v.Run.Ran, last) {
		return true
	}
	order, ok := version.Compare(runs, last)
	return ok && order < 0
}

// historyWith is the history of the run once all members run version.
func (v View) historyWith(version string) []string {
	if n := len(v.Run.Ran); version == "" || n > 0 && v.Run.Ran[n-1] == version {
		return v.Run.Ran
	}
	if r := v.Run; v.Fleet && r.Kind == tracking.KindRollback && r.From == Before(r.Ran, version) {
		return []string{r.From, version} // and not the image of some machine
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

// commonVersionBefore is the last version but now that ran on all members, as far as anybody has it and it is not rejected.
func (v View) commonVersionBefore(now string) string {
	have := map[string]int{} // members, by version
	var versions []string    // in the order in which they were met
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

// participantIDs are the members that the run is about.
func (v View) participantIDs() []string {
	var ids []string
	for _, m := range v.Participants() {
		ids = append(ids, string(m.ID))
	}
	return ids
}

// healthyIDs are those of them that answer, the local one first.
func (v View) healthyIDs() []string {
	ids := []string{v.Self}
	for _, m := range v.Participants() {
		if id := string(m.ID); id != v.Self && m.Healthy {
			ids = append(ids, id)
		}
	}
	return ids
}

// reportingIDs are those that answer and have said what they run.
func (v View) reportingIDs() []string {
	return slices.DeleteFunc(v.healthyIDs(), func(id string) bool { return id != v.Self && v.Reports[id].Version == "" })
}

// Strayed reports whether a member that answers runs another version than the run on record
// has brought.
func (v View) Strayed() bool { return v.sharedVersion(v.reportingIDs()) != v.Run.Archive.Version }

// versionsOn are the versions that a member runs or keeps, by its own word.
func (v View) versionsOn(id string) []string {
	r := v.Reports[id]
	if id == v.Self {
		r.Version, r.Previous = v.Local.Version, v.Local.Previous
	}
	var all []string
	for _, version := range append([]string{r.Version, r.Previous}, r.Keeps...) {
		if version != "" && !slices.Contains(all, version) {
			all = append(all, version)
		}
	}
	return all
}

// sharedVersion is the version that all of ids run; "" if they run several, or one does not say.
func (v View) sharedVersion(ids []string) string {
	version := v.Local.Version
	for _, id := range ids {
		if id != v.Self && v.Reports[id].Version != version {
			return ""
		}
	}
	return version
}

// rollbackMismatch says that a member would not be at the one version that a rollback goes to,
// once the run has finished; "" if it will. What it has checked may say so: a program
// of an earlier version goes to whatever ran before it.
func (v View) rollbackMismatch(id string, r tracking.Report) string {
	if v.Run.Kind != tracking.KindRollback {
		return ""
	}
	to, c := r.Version, r.Checked
	switch {
	case v.isFinished(r):
	case c == nil || c.Run != v.Run.ID:
		return "" // it has not been looked at
	default:
		to = cmp.Or(c.Version, to)
	}
	if to == v.Run.Archive.Version || to == "" {
		return ""
	}
	return fmt.Sprintf("%s would end up running %s instead of %s", id, to, v.Run.Archive.Version)
}
