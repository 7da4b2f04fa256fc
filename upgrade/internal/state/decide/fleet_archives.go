package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// ArchiveOf returns the fleet's stored archive of version according to r, or the zero Archive if there is none.
func ArchiveOf(r *runstate.Run, version string) runstate.Archive {
	for _, a := range []runstate.Archive{r.Fleet.Target, r.Fleet.Before, lastGoodArchive(r)} {
		if a.Version == version && a.Digest != "" {
			return a
		}
	}
	return runstate.Archive{}
}

// WithArchive returns r with Archive set to the archive that members may have to fetch. This matters only for a
// rollback, whose record names no archive.
func WithArchive(r runstate.Run) runstate.Run {
	if r.Kind != tracking.KindRollback || r.Status != tracking.Working {
		return r
	}

	if stored := ArchiveOf(&r, r.Archive.Version); stored.Digest != "" {
		r.Archive = stored
	}
	return r
}

// mayFetch reports whether members can try to roll back to version by downloading the fleet's archive.
func (v *View) mayFetch(version string) bool { return ArchiveOf(&v.Run, version).Digest != "" }

// awaitsRollbackFetch reports whether a rollback is still waiting for a member to download the target's archive.
func (v *View) awaitsRollbackFetch(id string) bool {
	target := v.Run.Archive.Version
	if v.Run.Kind != tracking.KindRollback || !v.mayFetch(target) {
		return false
	}
	if slices.Contains(v.versionsOn(id), target) {
		return false // it needs no download
	}
	if lack := v.Reports[id].Lacks; lack != nil && lack.Run == v.Run.ID {
		return false // its download has failed
	}

	// In a large fleet, the download takes longer than SkipTimeout.
	return v.Local.WaitedFor[id] < v.Plan.Rules.MemberTimeout/4
}

// StoresOnly reports whether an uploaded archive of version should only be put in the fleet's store, for members that
// catch up or roll back, rather than staged for an upgrade. counter is its release number, and ownFloor the lowest one
// that the local member accepts.
func (f *fleetRules) StoresOnly(version string, counter, ownFloor uint64) bool {
	v := f.view()

	if UnderWay(&v.Run) || v.Run.GoesBack() {
		return false
	}

	// It must be the fleet's current or previous version.
	if v.WithStored(runstate.Archive{Version: version}) == nil {
		return false
	}

	// Store it only if some member would refuse it as a downgrade.
	if counter < ownFloor {
		return true
	}
	return v.anyPeer(func(peer peerapi.Report) bool { return counter < peer.Floor })
}

// WithStored returns a copy of the run that records archive, which an operator has supplied, so that members can
// download it to catch up or roll back. The archive must have the fleet's target version, the version before it, or the
// last good one. The result is nil for any other version, and for one that was rolled back or ruled out by a commit.
func (v *View) WithStored(archive runstate.Archive) *runstate.Run {
	if archive.Version == "" {
		return nil
	}

	run := v.Draft()
	run.Waiting = v.Run.Waiting
	fleet := &run.Fleet

	// Find the archive's place. Use the recorded spelling of its version, because that is what its binary reports.
	switch {
	case version.Same(archive.Version, fleet.Target.Version):
		archive.Version = fleet.Target.Version
		fleet.Target = archive
	case version.Same(archive.Version, fleet.Before.Version):
		archive.Version = fleet.Before.Version
		fleet.Before = archive
	case version.Same(archive.Version, LastGood(&run)):
		archive.Version = run.LastGood
		fleet.LastGood = archive
	case fleet.Before.Version == "": // the record does not name the fleet's first version
		spelling, found := versionBeforeInHistory(&run, archive.Version)
		if !found {
			return nil
		}
		archive.Version = spelling
		fleet.Before = archive
	default:
		return nil
	}

	if !v.usable(archive.Version) {
		return nil
	}
	return &run
}

// versionBeforeInHistory reports whether the histories in run list wanted as a version that ran before the fleet's
// target, and returns their spelling of it.
func versionBeforeInHistory(run *runstate.Run, wanted string) (spelling string, found bool) {
	if before := Before(run.Ran, run.Fleet.Target.Version); version.Same(before, wanted) {
		return before, true
	}
	if past := run.Fleet.Past; len(past) > 0 && version.Same(past[0], wanted) {
		return past[0], true
	}
	return "", false
}

// NeededArchives returns the digests of the archives that a member of a fleet may still have to fetch.
func NeededArchives(r *runstate.Run) []string {
	all := []string{r.Archive.Digest, r.Fleet.Target.Digest, r.Fleet.Before.Digest, lastGoodArchive(r).Digest}
	return slices.DeleteFunc(all, func(d string) bool { return d == "" })
}
