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
	outage        *screen.Outage
	cancel        *tracking.Line // the transcript line that announced a cancellation
	wantsRollback bool           // this command requested the rollback

	failure *api.Refusal // of the watched run, if a rollback follows it automatically
}

// patience is how long a watch tolerates an outage: the default time limit for a member, plus a minute.
const patience = 61 * time.Minute

// follow displays the progress of the upgrade or rollback in w.last until it ends, and returns its final status. over
// is false if it was removed or replaced by another instead. Once connected, follow calls w.act, if set, to send a
// request such as start or cancel, so that none of its effects is missed.
func (w *watch) follow(ctx context.Context) (status api.Status, over bool, err error) {
	o := httpapi.WatchOptions{After: w.seq, Patience: patience}
	if w.last.Run != nil {
		o.Run = w.last.Run.ID
	}
	status = w.last
	onlyWatches := w.act == nil
	for e, err := range w.c.Watch(ctx, o) {
		if err != nil {
			if err = w.explainError(ctx, err); err == nil {
				// The current status shows what replaced the run.
				if now, err := w.c.Status(ctx); err == nil {
					status = now
				}
			}
			return status, false, err
		}
		heard := time.Now()
		if e.Status != nil {
			status = *e.Status
		}
		if w.acted != nil {
			w.acted(status)
			w.acted = nil
		}
		if w.act != nil && (e.Type == httpapi.EventStatus || e.Type == httpapi.EventBack) {
			if err := w.act(ctx, status); err == nil {
				w.act = nil
			} else if !isConnection(err) {
				return status, false, err
			}
		}
		w.show(e, &status, heard)
		if e.Type == httpapi.EventEnd {
			return status, !w.gone(&status), nil
		}
		if situation.EngineStalled(&status) && (situation.IsRollback(status.Run) || situation.PendingRollback(&status) != nil) {
			return status, false, w.stalled(&status)
		}
		if situation.Held(&status) && situation.IsRollback(status.Run) && onlyWatches && e.Status != nil {
			return status, false, w.heldError(status)
		}
		if !w.gone(&status) {
			w.last = status
		}
	}
	return status, false, nil
}

// explainError returns the command's error for err, which ended the watch. It returns nil if another run has replaced
// the watched one, which counts as a cancellation.
func (w *watch) explainError(ctx context.Context, err error) error {
	var no *api.Refusal
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, &no) && no.Reason == httpapi.ReasonRunReplaced:
		return nil
	case w.outage != nil && isConnection(err):
		return w.unknown(err)
	}
	return err
}

// show passes one event to the progress reporter. s is the latest status, which arrived at the time heard.
func (w *watch) show(e httpapi.Event, s *api.Status, heard time.Time) {
	r := w.s.reporter
	w.s.size.Store(int64(len(s.Members)))
	brief := w.s.brief()
	switch e.Type {
	case httpapi.EventLine:
		w.seq = e.Line.Seq
		if e.Line.Type == "run.cancelling" {
			w.cancel = &e.Line
		}
		if !brief {
			r.Line(e.Line)
		} else if l, ok := w.digest.Line(w.s.outView(0), e.Line); ok {
			r.Line(l)
		}
	case httpapi.EventGap:
		w.seq = e.To
		if !brief {
			text := humanize.Count(e.To-e.From+1, "line", "lines") + " no longer available"
			r.Line(tracking.Line{At: s.ObservedAt, Type: "watching", Text: text})
		}
	case httpapi.EventStatus:
		if w.gone(s) {
			break
		}
		if r.Status(*s, heard); !brief {
			break
		}
		if l, ok := w.digest.Status(s); ok {
			r.Line(l)
		}
	case httpapi.EventLost:
		w.outage = &screen.Outage{
			Planned: outageExpected(w.last),
			Run:     situation.Kind(w.last.Run),
			Product: screen.Product(&w.last),
			Member:  w.last.ObservedBy,
			Single:  situation.Single(&w.last),
			Since:   time.Now(),
			Err:     e.Err,
			Targets: w.targets(),
		}
		r.Lost(*w.outage)
	case httpapi.EventRetry:
		if w.outage != nil {
			w.outage.Tries = e.Attempt
			w.outage.Next = e.Next
			w.outage.Err = e.Err
			r.Lost(*w.outage)
		}
	case httpapi.EventBack:
		o := screen.Outage{}
		if w.outage != nil {
			o = *w.outage
			w.outage = nil
		}
		o.Through = s.ObservedBy
		o.Took = e.Away
		if !brief {
			o.Missed = max(0, s.Transcript.Total-len(s.Transcript.Lines)-w.seq)
			o.Follow = e.Missed - o.Missed
		}
		r.Found(o)
		r.Status(*s, heard)
	}
}

// outageExpected reports whether s shows that the member that sent it is about to restart, so that a lost connection is
// displayed as planned. A standalone server may restart before any status shows that its upgrade has begun.
func outageExpected(s api.Status) bool {
	for _, m := range s.Members {
		if !situation.Single(&s) && m.ID != s.ObservedBy {
			continue
		}
		switch tracking.State(m.State) {
		case tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting:
			return true
		case tracking.Pending, "":
			return situation.Single(&s) && (s.Status == string(tracking.Working) || s.Status == string(tracking.Staged))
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
	s, v := w.last, w.s.errView(0)
	who := "no member"
	if situation.Single(&s) {
		who = "the server was not"
	}
	seen := v.Clock(w.outage.Since) + ", " + term.Clean(s.Status)
	for _, m := range s.Members {
		if situation.InFlight(m.State) && !situation.Large(&s) {
			seen += ", " + term.Clean(m.ID) + " " + screen.TurnWord(m.State)
		}
	}
	if !situation.Single(&s) {
		seen += fmt.Sprintf(", %d of %d done", s.Progress.Done+max(0, s.Progress.Skipped-len(situation.Tolerated(&s))), s.Progress.Total)
	}
	return &unknownError{err: err, lines: []string{
		who + " reachable for " + term.LimitText(time.Since(w.outage.Since).Round(time.Minute)) +
			" (limit: the " + term.LimitText(patience-time.Minute) + " that a member may take, plus 1m).",
		"  last seen   " + seen,
		"  this means  the state is unknown; it is not known to have failed",
		"  look        " + v.Hint("status"),
		"  if it hangs " + screen.PutBackOn(v, &s, screen.SilentID(&s)),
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
	return s.Run == nil || s.Run.ID != w.last.Run.ID || s.Status == string(tracking.None) || s.Status == "none"
}
