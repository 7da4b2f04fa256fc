package upgradecmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// toEnd watches the run until it ends, and prints the result. It returns an error unless the run succeeded.
func (w *watch) toEnd(ctx context.Context) error {
	w.s.onInterrupt(runContinuesText(&w.last), "Watch it:  "+w.s.tree.hint(w.s.cmd, "status", "--watch"))

	status, over, err := w.follow(ctx)
	if err != nil {
		return err
	}

	if w.convertedToFleet(&status) {
		w.reportConversion(status)
		return nil
	}

	// If the new version has failed as the leader, an automatic rollback follows. Watch that too.
	if rollback, failure := w.failedLeader(ctx, status); failure != nil {
		w.failure = failure
		return w.toRollback(ctx, rollback, status)
	}

	// A rollback may also follow for another reason, such as an operator's request.
	if rollback := w.announcedRollback(&status); rollback != nil {
		return w.toRollback(ctx, rollback, status)
	}

	if !over { // the run was removed or replaced, so it has no result to wait for
		return w.reportGone(status)
	}

	// Let the status settle, so that the result and the next steps are final.
	status, err = w.awaitVerdict(ctx, status)
	if err != nil {
		return err
	}
	status = w.awaitRolledBackMember(ctx, status)
	status = w.awaitRemoval(ctx, status)
	return w.reportEnd(status)
}

// runContinuesText tells an operator who interrupts the watch that the run in status, or its rollback, continues.
func runContinuesText(status *api.Status) string {
	text := "The " + situation.Kind(status.Run) + " continues."
	if situation.PendingRollback(status) != nil {
		text = "The rollback continues."
	}
	return text
}

// announcedRollback returns the rollback that follows the watched run, or nil. If that rollback has already replaced
// the run in final, only w.last, the last status of the watched run, still announces it.
func (w *watch) announcedRollback(final *api.Status) *api.StatusBack {
	if rollback := situation.PendingRollback(final); rollback != nil {
		return rollback
	}
	return situation.PendingRollback(&w.last)
}

// reportGone prints that the watched run has been removed or replaced in status, and returns the command's error.
func (w *watch) reportGone(status api.Status) error {
	w.s.reporter.Doing("")
	w.s.setFinalStatus(status)

	// The watched run counts as failed if a retry or rollback has replaced it, and otherwise as cancelled.
	fate := w.replacementText(status.Run)
	if fate == "" {
		w.s.printText(func(v term.View) []string { return stamped(v, &status, goneText(v, w.last, status, w.cancel)) })
		return wasCancelled("the watched run was cancelled")
	}

	w.s.printText(func(v term.View) []string { return stamped(v, &status, followedText(v, w.last, status)) })
	return &ExitError{Code: CodeFailed, Err: &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.Failed,
		Message: "the watched run " + fate,
		Remedy:  seeStatus,
	}}
}

// replacementText says what has become of the watched run if current is its retry or a rollback, and is "" otherwise.
// current may be nil.
func (w *watch) replacementText(current *api.StatusRun) string {
	switch {
	case current == nil || w.runID() == "":
		return ""
	case deref(current.RetryOf) == w.runID():
		return "failed, and was started again"
	case situation.IsRollback(current) && !situation.IsRollback(w.last.Run):
		return "is rolled back"
	}
	return ""
}

// reportEnd prints the result of the run that has ended in status. It returns an error unless the run succeeded.
func (w *watch) reportEnd(status api.Status) error {
	w.s.reporter.Doing("")
	w.s.setFinalStatus(status)
	w.s.printText(func(v term.View) []string {
		lines := stamped(v, &status, w.endingText(v, status))
		if !v.Plain && !situation.Single(&status) {
			lines = append([]string{""}, lines...) // separate the result from the members' lines
		}
		return lines
	})

	if code := codeOfState(situation.Result(&status)); code != CodeOK {
		return &ExitError{Code: code, Err: endError(&status)}
	}
	if err := alarmError(&status); err != nil {
		return err
	}
	if w.undoesWatchedRun || status.Run == nil {
		return nil
	}
	return cutJobsError(status.Run.Cut)
}

// cutJobsError returns the exit error for a run or restart that has finished, but has aborted the application's own
// work, or nil. Cut connections are no error, since their clients have noticed. cut may be nil.
func cutJobsError(cut *tracking.CutWork) error {
	if cut == nil || !cut.Jobs {
		return nil
	}
	return &ExitError{Code: CodeAlarm, Err: &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.Failed,
		Message: "finished, but work was cut on " + situation.CutText(cut),
		Remedy:  "check whether that work has to be repeated",
	}}
}

// endingText returns the result of the run that has ended in status, without the warnings that the watch has printed.
func (w *watch) endingText(v term.View, status api.Status) []string {
	return screen.EndingText(v, w.log.WithoutPrinted(status))
}

// alarmError returns the exit error for a run that has finished although the release is not healthy, or nil.
func alarmError(s *api.Status) error {
	if situation.Outcome(s) != situation.StateAlarm {
		return nil
	}
	why := "it has failed every request"
	if alarms := s.Alarms; len(alarms) > 0 {
		why = alarms[0].Text
	}
	return &ExitError{Code: CodeAlarm, Err: unhealthy(why)}
}

// unhealthy returns the cause of an exit code that reports a problem after a finished upgrade.
func unhealthy(why string) error {
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.Failed, Message: "installed, but not healthy: " + why, Remedy: seeStatus}
}

// failedLeader detects that the watched upgrade failed because the new version failed as the cluster's leader. It then
// prints the failure, and returns it with the automatic rollback that follows; otherwise it returns nil, nil.
func (w *watch) failedLeader(ctx context.Context, s api.Status) (rollback *api.StatusBack, failure *api.Refusal) {
	rollback, text := w.findLeaderFailure(ctx, &s)
	if rollback == nil {
		return nil, nil
	}

	w.s.printText(func(v term.View) []string {
		return stamped(v, &s, term.Wrap("", "  ", v.Sign(false, term.Clean(text)), v.Width))
	})
	return rollback, &api.Refusal{Kind: api.Conflict, Reason: reasons.LeaderFailed, Message: text, Remedy: seeStatus}
}

// findLeaderFailure returns the automatic rollback and the description of the failure, if the watched upgrade has ended
// because the new version failed as the leader. Otherwise rollback is nil.
func (w *watch) findLeaderFailure(ctx context.Context, s *api.Status) (rollback *api.StatusBack, text string) {
	if s.Run == nil || situation.IsRollback(w.last.Run) {
		return nil, ""
	}
	if pending := situation.PendingRollback(s); pending != nil && deref(s.Run.Reason) == reasons.LeaderFailed {
		return pending, deref(s.FinalState)
	}
	if !situation.IsRollback(s.Run) {
		return nil, ""
	}

	// A rollback has already replaced the upgrade in the status, so only the history has the failure.
	history, _ := w.c.History(ctx) // without it, the watch reports only the rollback
	i := slices.IndexFunc(history, func(e tracking.Ending) bool { return e.ID == w.runID() })
	if i < 0 || history[i].Reason != reasons.LeaderFailed {
		return nil, ""
	}
	return &api.StatusBack{Run: s.Run.ID, To: s.Run.To}, history[i].Text
}

// settleTime is how long a watch waits for the status to settle after a run has ended.
const settleTime = 3 * time.Second

// awaitRolledBackMember waits briefly for a member that has rolled back to serve again. It returns the latest status.
func (w *watch) awaitRolledBackMember(ctx context.Context, status api.Status) api.Status {
	// The member has reported its rollback itself, so a status that shows it as down is probably just out of date.
	deadline := time.Now().Add(settleTime)
	for rolledBackMemberIsDown(&status) && time.Now().Before(deadline) {
		select {
		case <-time.After(settleTime / 15):
		case <-ctx.Done():
			return status
		}

		polled, err := w.c.Status(ctx)
		if err != nil {
			return status // the run has ended, so the previous status is enough to report its result
		}
		sameRun := polled.Run != nil && polled.Run.ID == status.Run.ID
		if !sameRun || polled.Status != status.Status {
			return status // the run has changed, and the caller wants the result of the watched one
		}
		status = polled
	}
	return status
}

// rolledBackMemberIsDown reports whether the run in s has failed because a member rolled back, and s shows that member
// as not serving.
func rolledBackMemberIsDown(s *api.Status) bool {
	if s.Run == nil || deref(s.Run.Reason) != reasons.PutBack {
		return false
	}
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.ID == deref(s.Run.FailedMember) && m.NotServing != ""
	})
}

// awaitRemoval waits briefly for a cancelled run to be removed, since only then are the next steps known. It returns
// the latest status with the result "cancelled". If the run is not being cancelled, it returns status unchanged.
func (w *watch) awaitRemoval(ctx context.Context, status api.Status) api.Status {
	if !situation.Cancelling(&status) || status.Run == nil {
		return status
	}
	return withResultCancelled(w.pollUntilIdle(ctx, status))
}

// pollUntilIdle polls until the status is idle, which shows that its run was removed, and returns the latest status of
// that run. It gives up after settleTime, on an error, or when another run appears.
func (w *watch) pollUntilIdle(ctx context.Context, status api.Status) api.Status {
	deadline := time.Now().Add(settleTime)
	for !situation.Idle(status) && time.Now().Before(deadline) {
		polled, err := w.c.Status(ctx)
		if err != nil || polled.Run == nil || polled.Run.ID != status.Run.ID {
			break
		}
		status = polled
		if situation.Idle(status) {
			break
		}

		select {
		case <-time.After(settleTime / 15):
		case <-ctx.Done():
		}
	}
	return status
}

// withResultCancelled returns a copy of status whose run has the result "cancelled". That result applies even if a
// member has rolled back meanwhile, so that all operators see the same one.
func withResultCancelled(status api.Status) api.Status {
	result := "cancelled"
	run := *status.Run
	run.Result = &result
	status.Run = &run
	return status
}

// toCancelled watches a run that is being cancelled until it is removed, and prints the result.
func (w *watch) toCancelled(ctx context.Context) error {
	status, over, err := w.follow(ctx)
	if err != nil {
		return err
	}
	if over {
		status = w.awaitRemoval(ctx, status)
	}
	w.s.reporter.Doing("")
	w.s.setFinalStatus(status)
	w.s.printText(func(v term.View) []string { return stamped(v, &status, w.endingText(v, status)) })
	return nil
}

// stamped prefixes the first line with a timestamp in plain output: the end of the run, or else the current time.
func stamped(v term.View, s *api.Status, lines []string) []string {
	if v.Plain && len(lines) > 0 {
		at := v.Now
		if s.Run != nil && s.Run.FinishedAt != nil {
			at = *s.Run.FinishedAt
		}
		lines[0] = term.Stamp(at) + " " + lines[0]
	}
	return lines
}

// seeStatus is the remedy for scripts; a terminal has the commands themselves.
const seeStatus = "run status for the next steps"

// wasCancelled returns the exit error for a watched run that was cancelled, with what as its message.
func wasCancelled(what string) error {
	return &ExitError{Code: CodeCancelled,
		Err: &api.Refusal{Kind: api.Conflict, Reason: reasons.Cancelled, Message: what, Remedy: seeStatus}}
}

// endError returns a refusal with the reason and message of the failed run in s.
func endError(s *api.Status) error {
	refusal := &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.Failed,
		Message: cmp.Or(deref(s.FinalState), "the "+situation.Kind(s.Run)+" failed"),
		Remedy:  "fix the error; then " + seeStatus,
	}
	if s.Run != nil && deref(s.Run.Reason) != "" {
		refusal.Reason = *s.Run.Reason
	}
	return refusal
}

// runID returns the ID of the watched run, or "" if there is none yet.
func (w *watch) runID() string {
	if w.last.Run == nil {
		return ""
	}
	return w.last.Run.ID
}

// followedText returns lines that explain that a retry or rollback has replaced the watched run.
func followedText(v term.View, before, now api.Status) []string {
	text := "failed: run " + term.ShortRun(before.Run.ID) + "; it continues as run " + term.ShortRun(now.Run.ID)
	if situation.IsRollback(now.Run) && !situation.IsRollback(before.Run) {
		text = "rolled back: run " + term.ShortRun(before.Run.ID) + ", as run " + term.ShortRun(now.Run.ID)
	}
	return []string{v.Sign(false, text+screen.ByWhom(now.Run.StartedBy)+"."), "  Watch it:  " + v.Hint("status", "--watch")}
}

// goneText returns lines that explain that the watched run was cancelled, and which versions now run.
func goneText(v term.View, before, now api.Status, cancel *tracking.Line) []string {
	text := "cancelled: run " + term.ShortRun(before.Run.ID)
	if cancel != nil {
		text += " at " + v.Clock(cancel.At)
	}
	return append(term.Wrap(v.Sign(false, text+". "), "  ", screen.RunningText(&now)+".", v.Width), "  Check:  "+v.Hint("status"))
}
