package upgradecmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A watch displays the progress of a run until it ends.
type watch struct {
	s    *session
	c    client
	last api.Status // the status before the current event
	seq  int        // sequence number of the last transcript line shown

	// act sends a request once the watch has begun, so that none of its effects is missed. It is set to nil on success.
	// After a connection failure it is called again with the new status, which may show that the request did succeed.
	act   func(context.Context, api.Status) error
	acted func(api.Status) // reports the request's success, at the next event

	digest        screen.Digest
	log           screen.LogFilter
	outage        *screen.Outage
	onTrial       bool           // the server responds as a fleet member, whose trial hides the watched run
	cancel        *tracking.Line // the transcript line that announced a cancellation
	wantsRollback bool           // this command requested the rollback

	// undoesWatchedRun is set for a rollback that only follows the command's own run, whose failure is the result.
	undoesWatchedRun bool

	failure *api.Refusal // of the watched run, if a rollback follows it automatically
}

// patience is how long a watch tolerates an outage: the default time limit for a member, plus a minute.
const patience = 61 * time.Minute

// follow displays the progress of the run in w.last until that run ends, and returns the final status. over is false if
// the run was removed or replaced instead. Of the last events, it omits those that the run's result is about to state.
func (w *watch) follow(ctx context.Context) (status api.Status, over bool, err error) {
	status, over, err = w.followEvents(ctx)

	resultFollows := err == nil && over && w.announcedRollback(&status) == nil
	if resultFollows {
		w.showLines(w.log.End(&status))
	} else {
		w.showLines(w.log.Flush())
	}
	return status, over, err
}

// followEvents displays each event of the run in w.last, and returns the same as follow.
func (w *watch) followEvents(ctx context.Context) (status api.Status, over bool, err error) {
	opts := httpapi.WatchOptions{Run: w.runID(), After: w.seq, Patience: patience}
	// w.act sends the command's own request, such as start or cancel. Success clears w.act, so read it before the loop.
	onlyWatches := w.act == nil
	status = w.last

	for event, watchErr := range w.c.Watch(ctx, opts) {
		if watchErr != nil {
			status, err = w.endAfterError(ctx, watchErr, status)
			return status, false, err
		}

		heard := time.Now()
		if event.Status != nil {
			status = *event.Status
		}
		// Send the command's request only once connected, so that none of its effects is missed.
		if err := w.advanceRequest(ctx, event, status); err != nil {
			return status, false, err
		}
		w.show(event, &status, heard)
		if event.Type == httpapi.EventEnd {
			return status, !w.gone(&status), nil // a gone run was removed or replaced
		}

		// Do not wait for a rollback that a stalled engine cannot advance.
		if rollbackIsStalled(&status) {
			return status, false, w.stalled(&status)
		}
		// A rollback that an alarm has paused needs the operator's decision, so a command that only watches ends here.
		if onlyWatches && event.Status != nil && rollbackIsHeld(&status) {
			return status, false, w.heldError(status)
		}

		// Keep in w.last the latest status that still shows the watched run.
		if !w.gone(&status) {
			w.last = status
		}
	}
	return status, false, nil
}

// endAfterError returns the final status and the command's error for a watch that has ended with watchErr. latest is
// the last status that the watch has received.
func (w *watch) endAfterError(ctx context.Context, watchErr error, latest api.Status) (api.Status, error) {
	if err := w.explainError(ctx, watchErr); err != nil {
		return latest, err
	}

	// explainError returns nil only if another run has replaced the watched one. The current status shows which.
	if now, err := w.c.Status(ctx); err == nil {
		return now, nil
	}
	return latest, nil
}

// rollbackIsStalled reports whether s shows a rollback, pending or started, that a stalled engine cannot advance.
func rollbackIsStalled(s *api.Status) bool {
	hasRollback := situation.IsRollback(s.Run) || situation.PendingRollback(s) != nil
	return hasRollback && situation.EngineStalled(s)
}

// rollbackIsHeld reports whether s shows a rollback that an alarm has paused.
func rollbackIsHeld(s *api.Status) bool {
	return situation.IsRollback(s.Run) && situation.Held(s)
}

// advanceRequest sends the command's own request, such as start or cancel, with w.act. At the event after its success,
// it reports that with w.acted. The watch calls it for each event, with the latest status.
func (w *watch) advanceRequest(ctx context.Context, event httpapi.Event, status api.Status) error {
	// w.acted is set only after the request has succeeded. It reports that once.
	if w.acted != nil {
		w.acted(status)
		w.acted = nil
	}

	// Send a pending request only while the watch is connected, so that no effect of the request is missed.
	connected := event.Type == httpapi.EventStatus || event.Type == httpapi.EventBack
	if w.act == nil || !connected {
		return nil
	}

	err := w.act(ctx, status)
	if isConnection(err) {
		return nil // try again with the next status
	}
	if err != nil {
		return err
	}
	w.act = nil // the request has succeeded, and must not be sent again
	return nil
}

// explainError returns the command's error for err, which ended the watch. It returns nil if another run has replaced
// the watched one, which counts as a cancellation.
func (w *watch) explainError(ctx context.Context, err error) error {
	var refusal *api.Refusal
	switch {
	case ctx.Err() != nil && w.outage != nil && recordUnavailable(w.outage.Err):
		return fmt.Errorf("%w; given up: %w", w.outageRefusal(w.outage.Err), context.Cause(ctx))
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case w.outage != nil && recordUnavailable(err):
		return w.outageRefusal(err)
	case errors.As(err, &refusal) && refusal.Reason == httpapi.ReasonRunReplaced:
		return nil
	case w.outage != nil && isConnection(err):
		return w.unknown(err)
	}
	return err
}

// outageRefusal returns the refusal in err, with which a server has reported an unavailable record. It omits the cause
// if the progress has shown it.
func (w *watch) outageRefusal(err error) *api.Refusal {
	refusal := *asRefusal(err)
	if w.outage.NoDatabase && !w.s.json {
		refusal.Message = withoutCause(&refusal, &w.last)
	}
	return &refusal
}

// show passes one event to the progress reporter. status is the latest one, which arrived at the time heard.
func (w *watch) show(event httpapi.Event, status *api.Status, heard time.Time) {
	reporter := w.s.reporter

	// A large cluster gets brief output, in which a digest replaces the lines of the event log.
	w.s.size.Store(int64(len(status.Members))) // brief reads this size
	brief := w.s.brief()

	switch event.Type {
	case httpapi.EventLine:
		w.seq = event.Line.Seq
		if event.Line.Type == "run.cancelling" {
			w.cancel = &event.Line // for the final message, if the run disappears
		}
		switch {
		case brief:
			w.showDigestOfLine(event.Line)
		case w.s.json:
			reporter.Line(event.Line)
		default:
			w.showLines(w.log.Line(status, event.Line))
		}

	case httpapi.EventGap: // the log lines from event.From to event.To are lost
		w.seq = event.To
		if !brief {
			text := humanize.Count(event.To-event.From+1, "line", "lines") + " no longer available"
			reporter.Line(tracking.Line{At: status.ObservedAt, Type: "watching", Text: text})
		}

	case httpapi.EventStatus:
		if w.gone(status) { // the watched run was removed or replaced
			return
		}
		w.showLines(w.log.Status(status))
		reporter.Status(*status, heard)
		if brief {
			w.showDigestOfStatus(status)
		}

	case httpapi.EventLost, httpapi.EventRetry:
		w.showFailedPoll(event)

	case httpapi.EventBack:
		if !w.onTrial {
			reporter.Found(w.endOutage(event, status, brief))
		}
		w.onTrial = false
		reporter.Status(*status, heard)
	}
}

// showLines prints lines of the event log.
func (w *watch) showLines(lines []tracking.Line) {
	for _, l := range lines {
		w.s.reporter.Line(l)
	}
}

// showDigestOfLine prints a line of a large cluster's event log, unless the digest suppresses it.
func (w *watch) showDigestOfLine(l tracking.Line) {
	if line, ok := w.digest.Line(w.s.outView(0), l); ok {
		w.s.reporter.Line(line)
	}
}

// showDigestOfStatus prints the digest's summary of a large cluster's progress, if one is due.
func (w *watch) showDigestOfStatus(status *api.Status) {
	if line, ok := w.digest.Status(status); ok {
		w.s.reporter.Line(line)
	}
}

// showFailedPoll shows why the watch has no new status: an outage, or the trial of a server that has joined a fleet.
func (w *watch) showFailedPoll(event httpapi.Event) {
	switch {
	case isTrialInFleet(event.Err):
		w.showTrialInFleet()
	case event.Type == httpapi.EventLost, w.onTrial: // after a trial, the outage begins only now
		w.onTrial = false
		w.outage = w.newOutage(event.Err)
		w.s.reporter.Lost(*w.outage)
	default:
		w.showRetry(event)
	}
}

// showRetry adds a failed attempt to reconnect to the current outage, if there is one, and shows that outage again.
func (w *watch) showRetry(event httpapi.Event) {
	if w.outage == nil {
		return
	}
	w.outage.Tries = event.Attempt
	w.outage.Err = event.Err
	w.outage.NoDatabase = w.outage.NoDatabase || w.lacksDatabase(event.Err)
	w.s.reporter.Lost(*w.outage)
}

// newOutage describes the outage that has just begun with err.
func (w *watch) newOutage(err error) *screen.Outage {
	return &screen.Outage{
		Planned: outageExpected(w.last),
		Run:     situation.Kind(w.last.Run),
		Product: screen.Product(&w.last),
		Member:  w.last.ObservedBy,
		Single:  situation.Single(&w.last),
		Since:   time.Now(),
		Err:     err,
		Targets: w.targets(),

		NoDatabase: w.lacksDatabase(err),
	}
}

// lacksDatabase reports whether err is the answer of a fleet's member that cannot reach the database.
func (w *watch) lacksDatabase(err error) bool { return w.last.Fleet != nil && recordUnavailable(err) }

// endOutage clears w.outage, and returns its final description. status has arrived with the event back.
func (w *watch) endOutage(back httpapi.Event, status *api.Status, brief bool) screen.Outage {
	var outage screen.Outage
	if w.outage != nil {
		outage = *w.outage
		w.outage = nil
	}
	outage.Through = status.ObservedBy
	outage.Took = back.Away

	// Of the lines written during the outage, the server may have dropped the oldest. The others follow.
	if !brief {
		dropped := status.Transcript.Total - len(status.Transcript.Lines)
		outage.Missed = max(0, dropped-w.seq)
		outage.Follow = back.Missed - outage.Missed
	}
	return outage
}

// outageExpected reports whether s shows that the member that sent it is about to restart, so that a lost connection is
// displayed as planned. A standalone server may restart before any status shows that its upgrade has begun.
func outageExpected(s api.Status) bool {
	standalone := situation.Single(&s)
	for _, m := range s.Members {
		if !standalone && m.ID != s.ObservedBy {
			continue
		}

		switch tracking.State(m.State) {
		case tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting:
			return true
		case tracking.Pending, "":
			stagedOrStarted := s.Status == string(tracking.Staged) || s.Status == string(tracking.Working)
			return standalone && stagedOrStarted
		}
	}
	return false
}

// targets names the servers that the watch tries during an outage.
func (w *watch) targets() string {
	if situation.Single(&w.last) {
		return term.Clean(w.s.endpoints[0])
	}
	return screen.MemberIDs(&w.last, w.last.Members)
}

// unknown returns the error for a watch that gave up because no server responded. The upgrade has not necessarily
// failed.
func (w *watch) unknown(err error) error {
	v := w.s.errView(0)
	last := &w.last
	then := v
	then.Now = last.ObservedAt

	who := "no member"
	if situation.Single(last) {
		who = "the server was not"
	}
	waited := humanize.Span(time.Since(w.outage.Since).Round(time.Minute))
	memberLimit := humanize.Span(patience - time.Minute)

	return &unknownError{err: err, lines: []string{
		who + " reachable for " + waited + " (limit: the " + memberLimit + " that a member may take, plus 1m).",
		"  last seen   " + v.Clock(w.outage.Since) + ", " + screen.ProgressSummary(then, last),
		"  this means  the state is unknown; it is not known to have failed",
		"  look        " + v.Hint("status"),
		"  if it hangs " + screen.PutBackOn(v, last, screen.SilentID(last)),
	}}
}

// stalled returns the error for a rollback that cannot finish, because the observed member's upgrade engine has
// stalled.
func (w *watch) stalled(s *api.Status) error {
	why := term.Clean(s.Waiting.Message)
	putBack := screen.PutBackOn(w.s.errView(0), s, s.ObservedBy)
	return &unknownError{
		err:   &api.Refusal{Kind: api.Unavailable, Reason: reasons.NotRunning, Message: why, Remedy: s.Waiting.Do},
		lines: []string{why + ", so the rollback cannot finish there.", "  roll back on its machine:  " + putBack},
	}
}

// gone reports whether the watched run has been removed or replaced in s.
func (w *watch) gone(s *api.Status) bool {
	if w.last.Run == nil {
		return false
	}
	replaced := s.Run == nil || s.Run.ID != w.last.Run.ID
	removed := s.Status == string(tracking.None) || s.Status == "none"
	return replaced || removed
}
