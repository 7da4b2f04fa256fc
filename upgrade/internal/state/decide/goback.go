package decide

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// A rollback can be asked for while an upgrade works. The wish stands in the run
// (tracking.Back), which is cancelled for it, with all that was decided then; so
// nobody has to stay, and what happens next follows from the record alone:
//
//   - whoever coordinates begins the rollback where any other run that was cancelled
//     is removed. From there on it is a run as any other, with its limits: a member
//     that is away, or cannot go back, ends it by name.
//   - a program of an earlier version that coordinates does not know the wish. It
//     removes the cancelled run as ever, and carries the wish along, as it does all
//     that it does not know. Then the next member that knows it begins the rollback,
//     whether it leads or not. If there is none any more, all that were upgraded have
//     gone back already.

// WantBack returns the run of v, which works or is being cancelled, with the wish
// that all members go back, as b has it; or why that cannot be.
func (v View) WantBack(b tracking.Back) (tracking.Run, error) {
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	if b.To = v.versionBeforeRun(); b.To == "" {
		return r, &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious,
			Message: "there is nothing to roll back to: no version is known to have run on all members before " + r.Archive.Version,
			Remedy:  "cancel the run; then install a release that brings all members to one version"}
	}
	if err := v.Unreadable(b.To); err != nil {
		return r, err
	}
	b.Of = r.ID
	r.Back = b
	if r.Wish != tracking.Cancel {
		r.Wish, r.CancelledBy = tracking.Cancel, b.By
	}
	r.Add(v.Now, "", "run.cancelling", fmt.Sprintf("cancelling%s; no further member is upgraded, then all roll back to %s", By(b.By), b.To))
	return r, nil
}

// versionBeforeRun is the version that the run on record takes the members away from, the last
// that ran on all of them before it; "" if none is known.
func (v View) versionBeforeRun() string {
	to := v.Run.Archive.Version
	if before := v.ranBefore(to); before != "" {
		return before
	}
	if all := v.sharedVersion(v.reportingIDs()); all != "" && all != to && !v.isRejected(all) {
		return all // the history lacks a version that a cancelled run has brought to all
	}
	if n := len(v.Run.Ran); n > 0 && v.Run.Ran[n-1] == to {
		return to // another build of it
	}
	return v.commonVersionBefore(to)
}

// startQueuedRollback begins the rollback that the run on record was cancelled for. Where no member
// had been upgraded it has finished with that.
func (v View) startQueuedRollback() Step {
	old, b := v.Run, v.Run.Back
	r := tracking.Run{
		Takeover: old.Takeover, Leader: old.Leader, Boot: old.Boot, Rev: old.Rev, Extra: old.Extra, Ran: old.Ran, Fleet: old.Fleet,
		ID: b.Run, Kind: tracking.KindRollback, Status: tracking.Working, RollbackOf: old.Chain(), From: old.Archive.Version,
		Archive: tracking.Archive{Product: old.Archive.Product, Version: b.To},
		By:      b.By, Plan: b.Plan, Rules: b.Rules, Forgotten: b.Forgotten, Overrides: b.Overrides, Started: v.Now, Notes: old.Notes,
		Rejected: v.Rejected(),
	}
	if !v.cancelledBeforeAnyChange() {
		r.Add(v.Now, "", "run.started", Begun(r))
		return writeRun(r)
	}
	r.Status, r.Phase, r.Ended, r.LastState = tracking.Finished, PhaseUntouched, v.Now, "done"
	r.FinalState = "finished: cancelled before any member was upgraded: all run " + b.To
	if v.Alone() {
		r.FinalState = "finished: cancelled before the server was upgraded: it runs " + b.To
	}
	r.Add(v.Now, "", "run.finished", r.FinalState)
	return writeRun(r)
}

// PhaseUntouched is the phase of a rollback that found nothing to take back.
const PhaseUntouched = "untouched"

// cancelledBeforeAnyChange reports whether the run on record was cancelled before any member had its
// program. Only whoever leads knows the reports that say so.
func (v View) cancelledBeforeAnyChange() bool {
	r := v.Run
	if r.Reason != reasons.Cancelled || r.Back.To == r.Archive.Version || !v.Leads() {
		return false
	}
	for _, m := range v.Participants() {
		id := string(m.ID)
		// What became of a member in the runs before this one it may not have said yet.
		if v.Reports[id].Version != r.Back.To || r.RetryOf != "" && !v.Healthy(id) {
			return false
		}
	}
	return true
}

// Begun is the first line of the run r, which has just begun to work.
func Begun(r tracking.Run) string {
	verb := "started"
	switch {
	case r.RetryOf != "":
		verb = "continues after " + r.RetryOf
	case r.RollbackOf != "":
		verb = "rollback of " + r.RollbackOf + " started"
	}
	text := fmt.Sprintf("%s%s: %s -> %s, plan %s", verb, By(r.By), r.From, r.Archive.Version, r.Plan)
	if len(r.Overrides) > 0 {
		text += ", without " + strings.Join(r.Overrides, " ")
	}
	if len(r.Forgotten) > 0 {
		text += ", " + strings.Join(r.Forgotten, " ") + " excluded"
	}
	if r.Rules.AllowOutage {
		text += ", with a write outage while a member restarts"
	}
	if r.Rules.RestoreData {
		text += ", restoring the copies of the data"
	}
	if flags := rollout.Flags(r.Rules.Rollout); flags != "" {
		text += ", with " + flags
	}
	if n := r.Rules.PauseAfter; n > 0 {
		text += ", until " + humanize.Count(n, "member is", "members are") + " upgraded"
	}
	if why := r.Note().Reason; why != "" { // an earlier version shows the transcript, and no note
		text += "; reason: " + why
	}
	return text
}
