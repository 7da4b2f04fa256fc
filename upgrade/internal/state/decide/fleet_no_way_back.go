package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// ShareIrreversible returns the step with which a fleet member announces that versions older than the local one cannot
// read the shared data. It returns the zero Step if that limit is already recorded, is covered by a permanent one, or
// was retracted.
func (v *View) ShareIrreversible() Step {
	running := v.Local.Version
	if v.retraction(running) != nil {
		return Step{}
	}

	// The history lists the fleet's minimum versions in ascending order. Its first entry is permanent.
	history := v.limitHistory()
	insertAt := v.placeAmongMinimums(history, running)
	if insertAt == 0 {
		return Step{} // the permanent minimum is higher, so it covers the running version
	}
	if history[insertAt-1] == running {
		return Step{} // recorded already
	}
	history = slices.Insert(history, insertAt, running)

	run := v.Draft()
	run.Waiting = v.Run.Waiting
	run.Fleet.Oldest = history[len(history)-1]
	run.Fleet.Limits = history[max(0, len(history)-maxPast):]
	run.Fleet.Retracted = withoutRetraction(run.Fleet.Retracted, running)
	run.Add(v.Now, v.Self, "member.note", "binaries older than "+running+" cannot read the shared data any more")
	return writeRun(run)
}

// placeAmongMinimums returns the index at which minimum belongs in history, the fleet's minimum versions in ascending
// order. That is below any higher ones, so that minimum still applies if they are retracted.
func (v *View) placeAmongMinimums(history []string, minimum string) int {
	place := len(history)
	for place > 0 && v.precedes(minimum, history[place-1]) {
		place--
	}
	return place
}

// limitHistory returns a copy of the successive minimum versions for the fleet's shared data, oldest first. The first
// entry is permanent. Each later one comes from a migration (NoWayBack) that an operator can still retract.
func (v *View) limitHistory() []string {
	history := v.Run.Fleet.Limits
	minimum := v.Run.Fleet.Oldest

	// The history starts over if anything else has changed the minimum.
	if len(history) == 0 || history[len(history)-1] != minimum {
		return []string{minimum}
	}
	return slices.Clone(history)
}

// barOlder makes version the minimum for the shared data.
func (f *fleetRules) barOlder(run *runstate.Run, version string) {
	// A commit ends the bake time, and leaves no version to roll back to.
	fleet := &run.Fleet
	fleet.Before = runstate.Archive{}
	fleet.Terms.BakeEnds = time.Time{}

	if f.view().TooOldForData(version) {
		f.commitBelowMinimum(fleet, version)
		return
	}

	// The committed version becomes the minimum (Oldest). Without a history (Limits), it cannot be retracted.
	fleet.Oldest = version
	fleet.Limits = nil
}

// commitBelowMinimum records in fleet the commit of version, although a newer release has already raised the minimum
// version above it. An operator can still retract that minimum, but no further than to version, which therefore becomes
// the first, permanent entry in the history of minimums.
func (f *fleetRules) commitBelowMinimum(fleet *runstate.FleetState, version string) {
	v := f.view()

	history := v.limitHistory()
	if v.precedes(version, history[0]) {
		return // the permanent limit is higher already
	}
	higher := slices.DeleteFunc(history, func(limit string) bool { return !v.precedes(version, limit) })
	fleet.Limits = slices.Insert(higher, 0, version)
}

// upToDateMember returns a member that is ready and may use the shared data; "" if there is none. It needs the reports.
func (v *View) upToDateMember() string {
	for _, id := range v.reportingIDs() {
		if !v.Reports[id].Presence.Unready && !v.TooOldForData(v.RunningVersion(id)) {
			return id
		}
	}
	return ""
}

// outageAfterMigration reports whether members are too old for the shared data, and no newer one serves. It needs the
// reports.
func (v *View) outageAfterMigration() bool {
	if v.Run.Fleet.Oldest == "" || v.upToDateMember() != "" {
		return false
	}

	outdated := func(id string) bool { return v.TooOldForData(v.RunningVersion(id)) }
	return slices.ContainsFunc(v.reportingIDs(), outdated)
}

// Replaceable reports whether a fixed release may replace the upgrade in progress. It may if a migration has left no
// member serving, and the run is paused or waits for a restarted member. It needs the reports.
func (v *View) Replaceable() bool {
	run := &v.Run
	if run.Kind == tracking.KindRollback {
		return false
	}
	if run.GoesBack() && !v.TooOldForData(run.Back.To) {
		return false // the queued rollback can still read the shared data
	}

	awaitsRestarted := slices.ContainsFunc(run.Turns, func(turn tracking.Turn) bool {
		downInRestart := turn.State == tracking.Restarting && !v.Healthy(turn.Member)
		return downInRestart || turn.State == tracking.Rejoining
	})
	pausedBetweenTurns := Paused(run) && len(run.Turns) == 0
	if !awaitsRestarted && !pausedBetweenTurns {
		return false
	}
	return v.outageAfterMigration()
}

// Abandon returns the run cancelled immediately, without waiting for active turns. why is included in its final
// message.
func (v *View) Abandon(by, why string) runstate.Run {
	run := v.Draft()
	run.Wish = tracking.Cancel
	run.CancelledBy = by
	run.Back = runstate.Back{} // no queued rollback follows

	text := "cancelled" + By(by) + " without waiting for any member: " + why
	return v.FailRun(run, "", reasons.Cancelled, text).Run
}

// DeclareUnchanged returns the run after an operator has declared that the failed migration of version has not changed
// the schema. That lifts the version's ban on older binaries (NoWayBack), so that they may serve again, and cancels an
// upgrade to it. The result is nil if the declaration is on record already.
func (v View) DeclareUnchanged(version, by string, note tracking.Note) (*runstate.Run, error) {
	// A commit makes a minimum version permanent. A stored record may not show that yet, so apply it here.
	if !v.Run.Committed.IsZero() {
		v.NoteCommit(&v.Run, commonVersion(&v.Run))
	}

	// The declaration is a repeat if version has a retraction, and is no longer the fleet's minimum (Oldest).
	if version != v.Run.Fleet.Oldest && v.retraction(version) != nil {
		return nil, nil
	}
	if err := v.Rules().checkRetractable(version); err != nil {
		return nil, err
	}

	run := v.Draft()
	run.Waiting = v.Run.Waiting
	if v.installs(version) {
		run = v.Abandon(by, "the schema is declared unchanged")
		run.SetNote(runstate.RunNote{Of: run.ID, By: by, Cancel: true, Note: note})
	}

	fleet := &run.Fleet
	v.retractMinimum(fleet, runstate.Retraction{Version: version, By: by, At: v.Now})

	// The release counts as rolled back.
	if before := v.Rules().ranBefore(version); before != "" && before != version {
		rolledBack := runstate.Outcome{Version: version, At: v.Now, BackTo: before}
		fleet.Outcomes = withOutcome(Outcomes(&run), rolledBack)
	}

	text := fmt.Sprintf("schema declared unchanged%s: the NoWayBack of %s no longer holds", By(by), version)
	if note.Reason != "" {
		text += "; reason: " + note.Reason
	}
	run.Add(v.Now, "", "fleet.schema-unchanged", text)
	return &run, nil
}

// retractMinimum makes the previous minimum version of fleet apply again, and records retraction. The caller has made
// sure that the retracted version is the last entry in the history of minimums, and not the only one.
func (v *View) retractMinimum(fleet *runstate.FleetState, retraction runstate.Retraction) {
	history := v.limitHistory()
	fleet.Limits = history[:len(history)-1]
	fleet.Oldest = fleet.Limits[len(fleet.Limits)-1]

	// Keep at most maxPast retractions.
	others := withoutRetraction(fleet.Retracted, retraction.Version)
	excess := max(0, len(others)+1-maxPast)
	fleet.Retracted = append(others[excess:], retraction)
}

// checkRetractable returns a refusal unless an operator may retract the NoWayBack of version.
func (f *fleetRules) checkRetractable(version string) error {
	v := f.view()

	minimum := v.Run.Fleet.Oldest
	serving := v.upToDateMember()

	refusal := &api.Refusal{Kind: api.Conflict, Reason: reasons.NotRetractable}
	switch {
	case minimum == "":
		refusal.Message = "no release has called NoWayBack in this fleet"
		refusal.Remedy = "look at the status"
	case version != minimum:
		refusal.Message = fmt.Sprintf("the shared data need %s or later, which is not %.100q", minimum, version)
		refusal.Remedy = "name " + minimum + ", if that release has left the schema unchanged"
	case len(v.limitHistory()) < 2:
		refusal.Message = minimum + " was committed, or the record has no previous limit"
		refusal.Remedy = "install a fixed release"
	case serving != "":
		refusal.Member = serving
		refusal.Message = fmt.Sprintf("%s is serving with %s, and may rely on its schema",
			serving, v.RunningVersion(serving))
		refusal.Remedy = "finish the upgrade; or stop the members that run " + minimum + " or later, and try again"
	default:
		return nil
	}
	return refusal
}

// installs reports whether an upgrade to version is in progress.
func (v *View) installs(version string) bool {
	return v.Run.Status == tracking.Working && v.Run.Kind != tracking.KindRollback && v.Run.Archive.Version == version
}

// retraction returns an operator's declaration that the migration of version left the schema unchanged, which lets
// older binaries serve again. It returns nil if there is none, or if version is being installed again.
func (v *View) retraction(version string) *runstate.Retraction {
	if v.installs(version) {
		return nil
	}

	retracted := v.Run.Fleet.Retracted
	for i := range retracted {
		if retracted[i].Version == version {
			return &retracted[i]
		}
	}
	return nil
}

// withoutRetraction returns a copy of all without the declaration that version left the schema unchanged.
func withoutRetraction(all []runstate.Retraction, version string) []runstate.Retraction {
	return slices.DeleteFunc(slices.Clone(all), func(r runstate.Retraction) bool { return r.Version == version })
}

// MayMigrate returns a refusal if the local application may not migrate the shared data, because its version is being
// rolled back or its migration was retracted.
func (v *View) MayMigrate() error {
	version := v.Local.Version
	run := &v.Run

	// A version that is being rolled back must not set a new minimum version. ShareIrreversible returns a step only if
	// the migration would set one. The step is not performed here.
	rollbackQueued := run.GoesBack() && run.Archive.Version == version
	rollbackRunning := run.Kind == tracking.KindRollback && run.Status == tracking.Working && run.From == version
	beingRolledBack := rollbackQueued || rollbackRunning
	if beingRolledBack && v.ShareIrreversible().Do != ActNothing {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.RunInProgress,
			Message: version + " may not migrate while it is being rolled back",
			Remedy:  "abort the migration",
		}
	}

	if retraction := v.retraction(version); retraction != nil {
		message := fmt.Sprintf("%s may not migrate: the schema was declared unchanged%s at %s, "+
			"and older binaries serve again", version, By(retraction.By), retraction.At.Format(time.RFC3339))
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.SchemaUnchanged,
			Message: message,
			Remedy:  "abort the migration; install a fixed release, or this one again",
		}
	}
	return nil
}

// RetractableMigration returns the release whose migration keeps older members out of service, provided that an
// operator can still retract it. Otherwise it returns "". It needs the reports.
func (v *View) RetractableMigration() string {
	retractable := len(v.limitHistory()) > 1 // only the first entry is permanent
	if retractable && v.outageAfterMigration() {
		return v.Run.Fleet.Oldest
	}
	return ""
}
