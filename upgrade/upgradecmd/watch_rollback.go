package upgradecmd

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// maxVerdictWait limits awaitVerdict. With very few requests, a verdict may never come.
const maxVerdictWait = 2 * time.Minute

// awaitVerdict waits, after a rollback has finished, for the verdict on whether the restored version is healthy. It
// returns the latest status, after maxVerdictWait at most. If there is nothing to wait for, it returns at once.
func (w *watch) awaitVerdict(ctx context.Context, status api.Status) (api.Status, error) {
	w.warnOfPendingVerdict(&status)

	began := time.Now()
	lastPendingAt := began
	for time.Since(began) < maxVerdictWait {
		if situation.AwaitsVerdict(&status) { // a member has failed every request so far, but there is no verdict yet
			lastPendingAt = time.Now()
		} else if !alarmIsStillExpected(&status, lastPendingAt) {
			break // no verdict is pending, and no alarm about a bad verdict is on its way
		}

		if err := wait.For(ctx, settleTime/6); err != nil {
			return status, w.explainError(ctx, err)
		}
		polled, err := w.c.Status(ctx)
		if err != nil { // the failing binary may be restarting
			continue
		}
		if polled.Run == nil || polled.Run.ID != status.Run.ID { // the rollback was removed or replaced
			break
		}
		status = polled
	}
	return status, nil
}

// warnOfPendingVerdict prints the finding that awaits a verdict, if status has one.
func (w *watch) warnOfPendingVerdict(status *api.Status) {
	if !situation.AwaitsVerdict(status) {
		return
	}
	evidence := status.Analysis.Evidence
	finding := "on " + evidence.Member + ", " + evidence.Version + " " + evidence.Text
	w.s.warn(term.Clean(finding + "; waiting for the verdict."))
}

// alarmIsStillExpected reports whether to wait for an alarm after the verdict, which was last seen pending at
// lastPendingAt. A bad verdict comes before its alarm, so the leader gets settleTime to raise one.
func alarmIsStillExpected(status *api.Status, lastPendingAt time.Time) bool {
	return alarmMayFollow(status) && time.Since(lastPendingAt) <= settleTime
}

// alarmMayFollow reports whether a member is degraded after a rollback, and the leader has raised no alarm yet.
func alarmMayFollow(s *api.Status) bool {
	a := s.Analysis
	return situation.IsRollback(s.Run) && a != nil && a.Alarm == "" && len(a.Degraded) > 0
}

// heldError ends the watch of a rollback that an alarm has paused, and shows the operator's choices.
func (w *watch) heldError(s api.Status) error {
	w.s.reporter.Doing("")
	w.s.setFinalStatus(s)
	if !w.s.reporter.HasAdvised() {
		sit := situation.In(&s)
		w.s.printText(func(v term.View) []string {
			return append(screen.FindingLines(v, sit), screen.StepLines(v, &s, sit.Next)...)
		})
	}

	return &ExitError{Code: CodeAlarm, Err: &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.Failed,
		Message: "the rollback is paused: " + s.Analysis.Alarm,
		Remedy:  seeStatus,
	}}
}

// beginPatience is how long a watch waits for a rollback to begin after the upgrade is cancelled. The members may have
// to elect a leader first.
const beginPatience = time.Minute

// toRollback waits for the announced rollback to replace the watched run, and then watches it to its end. status is the
// latest status. The error is nil only if this command requested the rollback, and the rollback has succeeded.
func (w *watch) toRollback(ctx context.Context, announced *api.StatusBack, status api.Status) error {
	// Poll until the current run is the rollback, whose run ID is announced.Run.
	deadline := time.Now().Add(beginPatience)
	for status.Run == nil || status.Run.ID != announced.Run {
		replacedByOther := status.Run != nil && status.Run.ID != w.runID() // neither the rollback nor the watched run
		if replacedByOther || time.Now().After(deadline) {
			return w.rollbackNotBegun(status)
		}

		if err := wait.For(ctx, beginPatience/300); err != nil {
			return err
		}
		polled, err := w.c.Status(ctx)
		if isConnection(err) && ctx.Err() == nil {
			continue // the member may be restarting
		}
		if err != nil {
			return err
		}
		status = polled
	}

	rollbackWatch := &watch{s: w.s, c: w.c, last: status, undoesWatchedRun: !w.wantsRollback}
	if err := rollbackWatch.toEnd(ctx); err != nil {
		return err
	}
	return w.resultAfterRollback()
}

// resultAfterRollback returns the command's result once the rollback has succeeded. That is a success only if this
// command requested the rollback. Otherwise it was watching the upgrade, which has failed or was cancelled.
func (w *watch) resultAfterRollback() error {
	if w.wantsRollback {
		return nil
	}
	if w.failure != nil {
		return &ExitError{Code: CodeFailed, Err: w.failure}
	}
	return wasCancelled("the watched run was cancelled and rolled back")
}

// rollbackNotBegun returns the error for a watched run that the announced rollback has not followed.
func (w *watch) rollbackNotBegun(status api.Status) error {
	if w.failure != nil {
		return &ExitError{Code: CodeFailed, Err: w.failure}
	}
	w.s.printText(func(v term.View) []string { return stamped(v, &status, goneText(v, w.last, status, w.cancel)) })
	return wasCancelled("the watched run was cancelled, and the rollback has not begun")
}
