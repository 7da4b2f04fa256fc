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

// An operator can request a rollback during an upgrade. The request cancels the run, and is queued in Run.Back with all
// its options, so the rest follows from the record alone:
//
//   - The coordinator starts the rollback at the point where it would otherwise remove the cancelled run. From then on
//     it is an ordinary run, which fails if a member is unreachable or cannot roll back.
//   - A coordinator with an older library version removes the cancelled run as usual, but preserves Run.Back as an
//     unknown field. The next member that understands the field then starts the rollback, whether or not it is the
//     leader. If no such member is left, all upgraded members have already rolled back.
//   - The request applies only to its own run, so it lapses if an older library version stages another release first.

// QueueRollback returns the current run, cancelled and with the rollback b queued to follow it. It returns a refusal if
// there is no usable rollback target.
func (v *View) QueueRollback(b tracking.Back) (tracking.Run, error) {
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	b.To = v.versionBeforeRun()
	if b.To == "" {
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
		r.Wish = tracking.Cancel
		r.CancelledBy = b.By
	}
	r.Add(v.Now, "", "run.cancelling", fmt.Sprintf("cancelling%s; no further member is upgraded, then all roll back to %s", By(b.By), b.To))
	return r, nil
}

// versionBeforeRun returns the last version that ran on all members before the current run, or "" if none is known.
func (v *View) versionBeforeRun() string {
	to := v.Run.Archive.Version
	if before := v.ranBefore(to); before != "" {
		return before
	}
	if all := v.sharedVersion(v.reportingIDs()); all != "" && all != to && !v.isRejected(all) {
		return all // the history omits a version that a cancelled run installed on all members
	}
	if n := len(v.Run.Ran); n > 0 && v.Run.Ran[n-1] == to {
		return to // the run installs another build of the same version
	}
	return v.commonVersionBefore(to)
}

// startQueuedRollback returns the step that replaces the ended run with the rollback queued in Run.Back. If no member
// was upgraded, the rollback finishes immediately.
func (v *View) startQueuedRollback() Step {
	old := v.Run
	b := v.Run.Back
	r := tracking.Run{
		Takeover: old.Takeover, Leader: old.Leader, Boot: old.Boot, Rev: old.Rev, Extra: old.Extra, Ran: old.Ran, Fleet: old.Fleet,
		ID: b.Run, Kind: tracking.KindRollback, Status: tracking.Working, RollbackOf: old.Chain(), From: old.Archive.Version,
		Archive: tracking.Archive{Product: old.Archive.Product, Version: b.To},
		By:      b.By, Plan: b.Plan, Rules: b.Rules, Forgotten: b.Forgotten, Overrides: b.Overrides, Started: v.Now, Notes: old.Notes,
		Rejected: v.Rejected(), Restart: v.Reservation(),
	}
	v.NoteTrouble(&r, v.Alarms(nil))
	if !v.cancelledBeforeAnyChange() {
		r.Add(v.Now, "", "run.started", StartLine(&r))
		return writeRun(r)
	}
	r.Status = tracking.Finished
	r.Phase = PhaseUntouched
	r.Ended = v.Now
	r.LastState = "done"
	r.FinalState = "finished: cancelled before any member was upgraded: all run " + b.To
	if v.Standalone() {
		r.FinalState = "finished: cancelled before the server was upgraded: it runs " + b.To
	}
	r.Add(v.Now, "", "run.finished", r.FinalState)
	return writeRun(r)
}

// PhaseUntouched is the phase of a rollback that had nothing to undo.
const PhaseUntouched = "untouched"

// cancelledBeforeAnyChange reports whether the run was cancelled before any member installed its binary. It is false on
// followers, which do not read the other reports.
func (v *View) cancelledBeforeAnyChange() bool {
	r := v.Run
	if r.Reason != reasons.Cancelled || r.Back.To == r.Archive.Version || !v.Leads() {
		return false
	}
	for _, m := range v.Participants() {
		id := string(m.ID)
		// In a retry, an unreachable member may not have reported the effect of the earlier runs.
		if v.Reports[id].Version != r.Back.To || r.RetryOf != "" && !v.Healthy(id) {
			return false
		}
	}
	return true
}

// StartLine returns the transcript line that announces the start of r, with its options.
func StartLine(r *tracking.Run) string {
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
	if why := r.Note().Reason; why != "" { // older library versions show the transcript, but not the note
		text += "; reason: " + why
	}
	return text
}
