package decide

import (
	"encoding/json"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A release is rejected from its rollback until a run installs it successfully. Run.Rejected has those of earlier
// runs. The effect of the run on record is derived from that run, since a released binary may have coordinated it.

// isRejected reports whether version is rejected. It needs no reports.
func (v View) isRejected(version string) bool {
	return v.rejectedOnRecord(version) || v.rollbackLost(version)
}

// rejectedOnRecord is isRejected without the rollbacks that the record has lost. Only this may cause a rollback.
func (v View) rejectedOnRecord(version string) bool {
	r, f := &v.Run, &v.Run.Fleet
	rollback := r.Kind == tracking.KindRollback
	switch {
	case version == "", version == r.Archive.Version && finished(*r) && v.retraction(version) == nil:
		return false
	case version == f.Undone, v.retraction(version) != nil, rollback && version == r.From && finished(*r):
		return true
	}
	return slices.Contains(r.Rejected, version)
}

// Rejected returns Run.Rejected for the run that replaces the one on record.
func (v View) Rejected() (all []string) {
	r := v.Run
	for _, version := range append(slices.Clone(r.Rejected), r.Fleet.Undone, r.From) {
		if v.rejectedOnRecord(version) {
			all = withPast(all, version)
		}
	}
	if r.Kind == tracking.KindRollback && r.From != r.Archive.Version && v.AnyRuns(r.Archive.Version) {
		all = withPast(all, r.From) // also if the rollback has stopped half-way
	}
	if target := r.Fleet.Target.Version; r.ID == r.Fleet.SetBy && !v.AnyRuns(target) && v.rolledBackLocally(target) {
		all = withPast(all, target)
	}
	return all
}

// clearRejection removes version from everything in r that rejects it.
func clearRejection(r *tracking.Run, version string) {
	r.Rejected = slices.DeleteFunc(slices.Clone(r.Rejected), func(other string) bool { return other == version })
	if r.Fleet.Retracted = withoutRetraction(r.Fleet.Retracted, version); r.Fleet.Undone == version {
		r.Fleet.Undone = ""
	}
}

// rolledBackLocally reports whether a member of a fleet has rolled version back without a run.
func (v View) rolledBackLocally(version string) bool {
	return v.anyPeer(func(peer api.PeerReport) bool { return slices.Contains(peer.Failed, version) })
}

// anyPeer reports whether ok is true of what any member of a fleet reports to the others.
func (v View) anyPeer(ok func(api.PeerReport) bool) bool {
	for _, r := range v.Reports {
		var peer api.PeerReport
		if json.Unmarshal([]byte(r.Presence.Peer), &peer) == nil && ok(peer) {
			return true
		}
	}
	return false
}

// explicitTargets returns the kept versions that a rollback goes to only if a person names one: those that are rejected, one
// that new images have brought to a whole fleet without a run, and any if a fleet cannot reach usual. usual is the
// target of a rollback that names none.
func (v View) explicitTargets(usual string) (all []string) {
	if v.Run.Status == tracking.Working || v.Run.GoesBack() || v.Committed() {
		return nil
	}
	unreachable := v.Fleet && usual != "" && !v.anyHas(usual)
	for _, id := range v.reportingIDs() {
		for _, version := range v.versionsOn(id) {
			if version == v.runningVersion(id) || version == usual || slices.Contains(all, version) || v.retraction(version) != nil {
				continue
			}
			byImages := v.Fleet && version != v.Run.Fleet.Target.Version && slices.Contains(v.Run.Ran, version)
			if v.isRejected(version) || unreachable || byImages && v.precedes(usual, version) {
				all = append(all, version)
			}
		}
	}
	return all
}
