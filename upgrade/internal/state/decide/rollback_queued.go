package decide

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// An operator can request a rollback during an upgrade. The request cancels the run, and is queued in Run.Back with all
// its options, so the rest follows from the record alone. The coordinator starts the rollback at the point where it
// would otherwise remove the cancelled run. From then on it is an ordinary run, which fails if a member is unreachable
// or cannot roll back.

// QueueRollback returns the current run, cancelled and with the rollback request queued to follow it. It returns a
// refusal if there is no usable rollback target.
func (v *View) QueueRollback(request runstate.Back) (runstate.Run, error) {
	run := v.Draft()
	run.Waiting = v.Run.Waiting

	target := v.versionBeforeRun()
	if target == "" {
		return run, &api.Refusal{
			Kind:   api.NotReady,
			Reason: reasons.NoPrevious,
			Message: "there is nothing to roll back to: no version is known to have run on all members before " +
				run.Archive.Version,
			Remedy: "cancel the run; then install a release that brings all members to one version",
		}
	}
	if err := v.Unreadable(target); err != nil {
		return run, err
	}

	request.To = target
	request.Of = run.ID
	run.Back = request
	if run.Wish != tracking.Cancel {
		run.Wish = tracking.Cancel
		run.CancelledBy = request.By
	}

	text := fmt.Sprintf("cancelling%s; no further member is upgraded, then all roll back to %s", By(request.By), target)
	run.Add(v.Now, "", "run.cancelling", text)
	return run, nil
}

// CheckQueuedRollback returns a refusal if the members cannot roll back to target after the upgrade in progress. Their
// files are still changing, so it relies on their reports. excluded lists the members that the operator leaves out.
func (v *View) CheckQueuedRollback(target string, excluded []string) error {
	var cannot []*api.Refusal
	for _, id := range v.PossibleRollback().Cannot {
		const countFailedCheck = false
		if refusal := v.KnownObstacle(id, target, countFailedCheck); refusal != nil && !v.LibraryTooOld(id) {
			cannot = append(cannot, refusal)
		}
	}
	return v.CheckRollbackExclusions(cannot, excluded)
}

// versionBeforeRun returns the last version that ran on all members before the current run, or "" if none is known.
func (v *View) versionBeforeRun() string {
	release := v.Run.Archive.Version
	if before := v.Rules().ranBefore(release); before != "" {
		return before
	}

	// The history omits a version that a cancelled run installed on all members.
	shared := v.sharedVersion(v.reportingIDs())
	if shared != "" && shared != release && !v.IsRejected(shared) {
		return shared
	}

	history := v.Run.Ran
	if len(history) > 0 && history[len(history)-1] == release {
		return release // the run installs another build of the same version
	}
	return v.commonVersionBefore(release)
}

// startQueuedRollback returns the step that replaces the ended run with the rollback queued in Run.Back.
func (v *View) startQueuedRollback() Step {
	rollback := v.newRollback(&v.Run.Back)
	v.NoteTrouble(&rollback, v.Alarms(nil))

	if v.cancelledBeforeAnyChange() {
		v.finishUntouchedRollback(&rollback)
	} else {
		rollback.Add(v.Now, "", "run.started", StartLine(&rollback))
	}
	return writeRun(rollback)
}

// newRollback returns the run that undoes the recorded one, as request says.
func (v *View) newRollback(request *runstate.Back) runstate.Run {
	old := &v.Run
	rollback := runstate.Run{
		ID:         request.Run,
		Kind:       tracking.KindRollback,
		Status:     tracking.Working,
		Started:    v.Now,
		RollbackOf: old.Chain(),
		From:       old.Archive.Version,
		Archive:    runstate.Archive{Product: old.Archive.Product, Version: request.To},

		// The options of the request.
		By:        request.By,
		Plan:      request.Plan,
		Rules:     request.Rules,
		Forgotten: request.Forgotten,
		Overrides: request.Overrides,

		// The state that outlasts a run.
		Takeover: old.Takeover,
		Leader:   old.Leader,
		Boot:     old.Boot,
		Rev:      old.Rev,
		Extra:    old.Extra,
		Ran:      old.Ran,
		Fleet:    old.Fleet,
		Notes:    old.Notes,
		Rejected: v.Rejected(),
	}
	v.CarryReservation(&rollback)
	return rollback
}

// finishUntouchedRollback marks a new rollback as finished, because the cancelled run has upgraded no member.
func (v *View) finishUntouchedRollback(rollback *runstate.Run) {
	target := rollback.Archive.Version
	rollback.Status = tracking.Finished
	rollback.Phase = PhaseUntouched
	rollback.Ended = v.Now
	rollback.LastState = "done"
	rollback.FinalState = "finished: cancelled before any member was upgraded: all run " + target
	if v.Standalone() {
		rollback.FinalState = "finished: cancelled before the server was upgraded: it runs " + target
	}
	rollback.Add(v.Now, "", "run.finished", rollback.FinalState)
}

// PhaseUntouched is the phase of a rollback that had nothing to undo.
const PhaseUntouched = "untouched"

// cancelledBeforeAnyChange reports whether the run was cancelled before any member installed its binary. It is false on
// followers, which do not read the other reports.
func (v *View) cancelledBeforeAnyChange() bool {
	run := &v.Run
	if run.Reason != reasons.Cancelled || !v.Leads() {
		return false
	}

	// If the run installs another build of the rollback's target version, the reports cannot show who has changed.
	if run.Back.To == run.Archive.Version {
		return false
	}

	// An unchanged member still reports the rollback's target version.
	for _, m := range v.Participants() {
		id := string(m.ID)
		if v.Reports[id].Version != run.Back.To {
			return false
		}
		// In a retry, a report shows the effect of the earlier runs only if the member is reachable and has run its
		// checks.
		current := v.Healthy(id) && v.CheckResult(id) != nil
		if run.RetryOf != "" && !current {
			return false
		}
	}
	return true
}

// StartLine returns the transcript line that announces the start of r, with its options.
func StartLine(r *runstate.Run) string {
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

	if why := r.Note().Reason; why != "" {
		text += "; reason: " + why
	}
	return text
}
