package decide

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// maxPast is how many replaced versions a fleet remembers.
const maxPast = 20

// precedes reports whether version a is older than b. If the version strings are not comparable, it uses the order in
// which the fleet installed them.
func (v *View) precedes(a, b string) bool {
	if a == "" || b == "" || a == b {
		return false
	}
	if order, ok := version.Compare(a, b); ok {
		return order < 0
	}

	// Past lists the replaced versions, oldest first. A version that it lacks counts as newer than all of them.
	indexA := slices.Index(v.Run.Fleet.Past, a)
	indexB := slices.Index(v.Run.Fleet.Past, b)
	if indexA < 0 {
		return false
	}
	return indexB < 0 || indexA < indexB
}

// TooOldForData reports whether version is too old to use the fleet's shared data, because a migration or a commit has
// raised the minimum version. It is false outside a fleet.
func (v *View) TooOldForData(version string) bool { return v.precedes(version, v.Run.Fleet.Oldest) }

// Outdated returns why the local member's version must not serve clients of the fleet, or "" if it may.
func (v *View) Outdated() string {
	own := v.Local.Version
	fleet := &v.Run.Fleet
	switch {
	case v.TooOldForData(own):
		return fmt.Sprintf("%s runs %s, and the shared data need %s or later", v.Self, own, fleet.Oldest)
	case v.Local.Withheld && v.CatchUpKind() != "":
		return fmt.Sprintf("%s runs %s, and stays out of service until it runs %s", v.Self, own, fleet.Target.Version)
	}
	return ""
}

// Unreadable returns a refusal if the rollback target to cannot read the fleet's shared data, and otherwise nil.
func (v *View) Unreadable(to string) error {
	facts := reversal.Facts{reversal.Migrated: v.TooOldForData(to)}
	if reversal.Decide(facts, reversal.OnRequest).Allows() {
		return nil
	}

	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reasons.DataNotReadable,
		Message: fmt.Sprintf("%s cannot read the shared data any more, according to %s", to, v.Run.Fleet.Oldest),
		Remedy:  "build a newer release instead, and install that",
	}
}

// Unshared reports whether the fleet's record still lets version use the shared data, because no announced migration
// excludes it. Callers pass the previous binary's version, to learn whether a local ban on rollbacks is unknown to the
// fleet.
func (v *View) Unshared(version string) bool { return !v.TooOldForData(version) }

// noteGrant updates the fleet's version history.
func (f *fleetRules) noteGrant(run *runstate.Run, member string) {
	v := f.view()

	fleet := &run.Fleet

	// A rollback of the fleet's target stops catch-ups to that version, even if the rollback does not finish.
	if v.Run.Kind == tracking.KindRollback {
		if v.Run.From == fleet.Target.Version {
			fleet.Undone = v.Run.From
		}
		return
	}

	// An upgrade records its release as begun, and the member's version as replaced.
	release := v.RunVersion()
	fleet.Unfinished = withPast(fleet.Unfinished, release)
	fleet.Past = withPast(fleet.Past, v.RunningVersion(member))

	// A release that was rolled back is being reinstalled, even if this run does not finish.
	if fleet.Undone == release && release != fleet.Target.Version {
		fleet.Undone = ""
	}
}

// noteHealthy lowers the minimum version for the shared data in fleet to the run's release, once that has proved
// healthy on a member. An operator who installs a release below the minimum is assumed to know better.
func (v *View) noteHealthy(fleet *runstate.FleetState) {
	if v.Run.Kind != tracking.KindRollback && v.TooOldForData(v.RunVersion()) {
		fleet.Oldest = v.RunVersion()
	}
}

// withPast appends version to a copy of past unless it is empty or present, and keeps the last maxPast entries.
func withPast(past []string, version string) []string {
	if version == "" || slices.Contains(past, version) {
		return past
	}

	excess := max(0, len(past)+1-maxPast)
	return append(slices.Clone(past[excess:]), version)
}

// setTarget makes the release of the finished run the fleet's target version, and updates the rollback target. It edits
// run, a draft, and reads the state before that edit from v.
func (f *fleetRules) setTarget(run *runstate.Run) {
	v := f.view()

	// Rejected derives some versions from fleet fields. Store its result, so that resetting those fields loses none.
	run.Rejected = v.Rejected()
	fleet := &run.Fleet
	fleet.Undone = ""
	fleet.Unfinished = nil

	// Members that join or return later install the target on their own, under the rules of this run.
	fleet.SetBy = run.ID
	fleet.Skip = run.Overrides
	fleet.Terms = runstate.Terms{Of: run.ID, Chain: run.Chain(), Rules: run.Rules}
	if run.Rules.BakeTime > 0 {
		fleet.Terms.BakeEnds = v.Now.Add(run.Rules.BakeTime)
	}

	clearRejection(run, run.Archive.Version)
	fleet.LastGood = ArchiveOf(&v.Run, LastGood(&v.Run))
	if run.Kind == tracking.KindRollback {
		setTargetAfterRollback(run)
	} else {
		f.setTargetAfterUpgrade(run)
	}
	v.noteHealthy(fleet)

	// Past lists the versions that upgrades have replaced, so the new target must not be in it.
	isTarget := func(past string) bool { return past == fleet.Target.Version }
	fleet.Past = slices.DeleteFunc(slices.Clone(fleet.Past), isTarget)
}

// setTargetAfterUpgrade makes the release of the finished upgrade run the fleet's target version, and updates
// Fleet.Before, the version that a rollback restores. run is a draft.
func (f *fleetRules) setTargetAfterUpgrade(run *runstate.Run) {
	fleet := &run.Fleet
	oldTarget := fleet.Target
	fleet.Target = run.Archive
	fleet.Past = withPast(fleet.Past, oldTarget.Version)

	fleet.Before = f.rollbackArchiveAfterUpgrade(run, oldTarget)
}

// rollbackArchiveAfterUpgrade returns the release that a fleet's rollback restores after the finished upgrade run,
// which has replaced oldTarget. It returns the zero Archive if there is none.
func (f *fleetRules) rollbackArchiveAfterUpgrade(run *runstate.Run, oldTarget runstate.Archive) runstate.Archive {
	v := f.view()

	release := run.Archive.Version
	ranEarlier := v.Rules().ranBefore(release)

	// The members may have run a third version, which is neither the release nor the old target.
	isThirdVersion := ranEarlier != "" && ranEarlier != release && ranEarlier != oldTarget.Version
	if isThirdVersion {
		// A rollback returns to what the members ran, even if the fleet has no archive of that version.
		archive := ArchiveOf(&v.Run, ranEarlier)
		archive.Product = run.Archive.Product
		archive.Version = ranEarlier
		return archive
	}

	// Normally a rollback returns to the old target.
	if oldTarget.Version != release && !v.IsRejected(oldTarget.Version) {
		return oldTarget
	}

	// The old target is unsuitable, so the rollback target stays what it was.
	if run.Fleet.Before.Version == release {
		return runstate.Archive{} // a release is not its own rollback target
	}
	return run.Fleet.Before
}

// setTargetAfterRollback makes the version that the finished rollback run has restored the fleet's target version, and
// marks the release that it has left as undone. run is a draft.
func setTargetAfterRollback(run *runstate.Run) {
	fleet := &run.Fleet
	restored := run.Archive.Version

	// The restored version becomes the target. It is the target already if the undone upgrade had stopped halfway.
	if restored != fleet.Target.Version {
		// Prefer a stored archive, because the record of a rollback names none.
		switch restored {
		case fleet.Before.Version:
			fleet.Target = fleet.Before
		case fleet.LastGood.Version:
			fleet.Target = fleet.LastGood
		default:
			fleet.Target = run.Archive
		}
		fleet.Before = runstate.Archive{}
	}

	// The rollback has left run.From. That version counts as undone only if it is not the target as well.
	if run.From != fleet.Target.Version {
		fleet.Undone = run.From
	}
}
