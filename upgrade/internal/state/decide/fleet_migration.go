package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// ShareIrreversible returns the step that announces to the fleet that versions older than the local one cannot read the
// shared data. It returns the zero Step if that limit is already recorded, is covered by a permanent one, or was
// retracted.
func (v *View) ShareIrreversible() Step {
	own := v.Local.Version
	limits := v.limitHistory()
	at := len(limits)
	for at > 0 && v.precedes(own, limits[at-1]) { // this limit must survive the retraction of a higher one
		at--
	}
	if !v.Fleet || at == 0 || own == limits[at-1] || v.retraction(own) != nil {
		return Step{}
	}
	r, limits := v.Draft(), slices.Insert(limits, at, own)
	f := &r.Fleet
	f.Oldest = limits[len(limits)-1]
	f.Limits = limits[max(0, len(limits)-maxPast):]
	f.Retracted = withoutRetraction(f.Retracted, own)
	r.Waiting = v.Run.Waiting
	r.Add(v.Now, v.Self, "member.note", "binaries older than "+own+" cannot read the shared data any more")
	return writeRun(r)
}

// limitHistory returns a copy of the successive minimum versions for the fleet's shared data, oldest first. The first
// entry is permanent. Each later one comes from a migration (NoWayBack) that an operator can still retract. The history
// starts over if anything else has changed the minimum.
func (v *View) limitHistory() []string {
	f := v.Run.Fleet
	if n := len(f.Limits); n == 0 || f.Limits[n-1] != f.Oldest {
		return []string{f.Oldest}
	}
	return slices.Clone(f.Limits)
}

// NoteCommit records an operator's commit of version in r: the version is no longer rejected, and in a fleet no older
// binary may use the shared data again.
func (v View) NoteCommit(r *tracking.Run, version string) {
	clearRejection(r, version)
	if !v.Fleet {
		return
	}
	f := &r.Fleet
	limits := v.limitHistory()
	f.Before = (tracking.Archive{})
	f.Terms.BakeEnds = (time.Time{})
	switch {
	case !v.tooOld(version):
		f.Oldest = version
		f.Limits = nil
	case !v.precedes(version, limits[0]): // the NoWayBack of a newer release can still be retracted
		later := slices.DeleteFunc(limits, func(limit string) bool { return !v.precedes(version, limit) })
		f.Limits = slices.Insert(later, 0, version)
	}
}

// upToDateMember returns a member that is ready and may use the shared data; "" if there is none. It needs the reports.
func (v *View) upToDateMember() string {
	for _, id := range v.reportingIDs() {
		if !v.Reports[id].Presence.Unready && !v.tooOld(v.runningVersion(id)) {
			return id
		}
	}
	return ""
}

// outageAfterMigration reports whether members are too old for the shared data, and no newer one serves. It needs the
// reports.
func (v *View) outageAfterMigration() bool {
	return v.Run.Fleet.Oldest != "" && v.upToDateMember() == "" &&
		slices.ContainsFunc(v.reportingIDs(), func(id string) bool { return v.tooOld(v.runningVersion(id)) })
}

// Replaceable reports whether a fixed release may replace the upgrade in progress. It may if a migration has left no
// member serving, and the run is paused or waits for a restarted member. It needs the reports.
func (v *View) Replaceable() bool {
	r := v.Run
	restarted := func(t tracking.Turn) bool {
		return t.State == tracking.Rejoining || isRestarting(t) && !v.Healthy(t.Member)
	}
	waits := slices.ContainsFunc(r.Turns, restarted) || Paused(&r) != nil && len(r.Turns) == 0
	return waits && r.Kind != tracking.KindRollback && (!r.GoesBack() || v.tooOld(r.Back.To)) && v.outageAfterMigration()
}

// Abandon returns the run cancelled immediately, without waiting for active turns. why is included in its final
// message.
func (v *View) Abandon(by, why string) tracking.Run {
	r := v.Draft()
	r.Wish = tracking.Cancel
	r.CancelledBy = by
	r.Back = tracking.Back{}
	return v.FailRun(r, "", reasons.Cancelled, "cancelled"+By(by)+" without waiting for any member: "+why).Run
}

// DeclareUnchanged returns the run after an operator has declared that the failed migration of version has not changed
// the schema. That lifts the version's ban on older binaries (NoWayBack), so that they may serve again, and cancels an
// upgrade to it. The result is nil if the declaration is on record already.
func (v View) DeclareUnchanged(version, by string, note tracking.Note) (*tracking.Run, error) {
	if !v.Run.Committed.IsZero() { // older library versions do not record a commit in Limits
		v.NoteCommit(&v.Run, commonVersion(&v.Run))
	}
	refusal := &api.Refusal{Kind: api.Conflict, Reason: reasons.NotRetractable, Remedy: "install a fixed release"}
	limits := v.limitHistory()
	oldest := v.Run.Fleet.Oldest
	switch serving := v.upToDateMember(); {
	case version != oldest && v.retraction(version) != nil:
		return nil, nil
	case !v.Fleet:
		refusal.Message = "this server is not in a fleet, so NoWayBack applies only to its own data"
	case oldest == "":
		refusal.Message = "no release has called NoWayBack in this fleet"
		refusal.Remedy = "look at the status"
	case version != oldest:
		refusal.Message = fmt.Sprintf("the shared data need %s or later, which is not %.100q", oldest, version)
		refusal.Remedy = "name " + oldest + ", if that release has left the schema unchanged"
	case len(limits) < 2:
		refusal.Message = oldest + " was committed, or has an earlier version of the library, which records no previous limit"
	case serving != "":
		refusal.Member, refusal.Message = serving, fmt.Sprintf("%s is serving with %s, and may rely on its schema", serving, v.runningVersion(serving))
		refusal.Remedy = "finish the upgrade; or stop the members that run " + oldest + " or later, and try again"
	}
	if refusal.Message != "" {
		return nil, refusal
	}
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	if v.installs(version) {
		r = v.Abandon(by, "the schema is declared unchanged")
		r.SetNote(tracking.RunNote{Of: r.ID, By: by, Cancel: true, Note: note})
	}
	f, others := &r.Fleet, withoutRetraction(r.Fleet.Retracted, version)
	f.Oldest = limits[len(limits)-2]
	f.Limits = limits[:len(limits)-1]
	f.Retracted = append(others[max(0, len(others)-maxPast+1):], tracking.Retraction{Version: version, By: by, At: v.Now})
	if to := v.ranBefore(version); to != "" && to != version {
		f.Outcomes = withOutcome(Outcomes(&r), tracking.Outcome{Version: version, At: v.Now, BackTo: to})
	}
	text := fmt.Sprintf("schema declared unchanged%s: the NoWayBack of %s no longer holds", By(by), version)
	if note.Reason != "" {
		text += "; reason: " + note.Reason
	}
	r.Add(v.Now, "", "fleet.schema-unchanged", text)
	return &r, nil
}

// installs reports whether an upgrade to version is in progress.
func (v *View) installs(version string) bool {
	return v.Run.Status == tracking.Working && v.Run.Kind != tracking.KindRollback && v.Run.Archive.Version == version
}

// retraction returns an operator's declaration that the migration of version left the schema unchanged, which lets
// older binaries serve again. It returns nil if there is none, or if version is being installed again.
func (v *View) retraction(version string) *tracking.Retraction {
	for i, r := range v.Run.Fleet.Retracted {
		if r.Version == version && !v.installs(version) {
			return &v.Run.Fleet.Retracted[i]
		}
	}
	return nil
}

// withoutRetraction returns a copy of all without the declaration that version left the schema unchanged.
func withoutRetraction(all []tracking.Retraction, version string) []tracking.Retraction {
	return slices.DeleteFunc(slices.Clone(all), func(r tracking.Retraction) bool { return r.Version == version })
}

// MayMigrate returns a refusal if the local application may not migrate the shared data, because its version is being
// rolled back or its migration was retracted.
func (v *View) MayMigrate() error {
	version := v.Local.Version
	run := v.Run
	leaves := run.GoesBack() && run.Archive.Version == version ||
		run.Kind == tracking.KindRollback && run.Status == tracking.Working && run.From == version
	if leaves && v.ShareIrreversible().Do != ActNothing {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.RunInProgress, Remedy: "abort the migration",
			Message: version + " may not migrate while it is being rolled back"}
	}
	r := v.retraction(version)
	if r == nil {
		return nil
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.SchemaUnchanged,
		Message: fmt.Sprintf("%s may not migrate: the schema was declared unchanged%s at %s, and older binaries serve again",
			version, By(r.By), r.At.Format(time.RFC3339)),
		Remedy: "abort the migration; install a fixed release, or this one again"}
}
