package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// WatchOptions say which run to follow, and how.
type WatchOptions struct {
	Run   string // id of the run; the one there is if ""
	After int    // lines of the transcript up to this one are known already

	// Patience is how long no server may answer before the watch ends with an error. If
	// zero, it is 61 minutes: one more than a member may take. Before the first answer
	// ClientConfig.Retries decides.
	Patience time.Duration

	// Wait is how long the server may hold one request; 5 seconds if zero. If a server
	// hangs, that is noticed some seconds later.
	Wait time.Duration

	Restart *api.Status // if set, its RollingRestart is followed instead of a run, and stale answers are ignored
}

// An EventType says what an Event reports.
type EventType string

// The types of Events, and what is set in each besides Status.
const (
	EventLine   EventType = "line"   // Line: a line of the transcript, in order and once
	EventGap    EventType = "gap"    // From, To: lines that the server no longer has
	EventStatus EventType = "status" // the status has changed; after the lines of that change
	EventLost   EventType = "lost"   // Server, Err, Planned: no answer any more
	EventRetry  EventType = "retry"  // Server, Err, Attempt, Next: still none
	EventBack   EventType = "back"   // Server, Away, Missed: answers again
	EventEnd    EventType = "end"    // the run is over, or was removed; the last event
)

// An Event is something that Watch has seen.
type Event struct {
	Type   EventType
	Run    string      // that is followed; "" before there is one
	Status *api.Status // the newest, nil before the first; not to be changed

	Line     tracking.Line
	From, To int
	Server   string        // base URL
	Err      error         // why there is no answer
	Planned  bool          // a member was about to restart: as it should be
	Attempt  int           // in this outage, from 1
	Next     time.Duration // until the next attempt
	Away     time.Duration // how long there was no answer
	Missed   int           // lines that were written meanwhile, and follow
}

// Watch follows a run until it is over. It changes nothing, and can be ended and begun
// again at any time.
//
// It goes on while servers restart. Each line of the transcript comes once and in order.
// What it yields never goes back in time: older answers, such as those of a server that
// has lost its cluster, are ignored. While none of ClientConfig.Servers answers, it asks
// the other members, by the addresses in the status. While a server holds too many
// requests (see MaxWaiting), it asks about once a second in place of waiting.
//
// If there is an error, it comes last, with a zero Event: ctx is done, a server has
// refused, nobody has answered for WatchOptions.Patience, or the record now has another
// run (ReasonRunReplaced).
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		w := &watch{c: c, servers: c.newServers(), yield: yield, run: o.Run, next: o.After + 1,
			patience: cmp.Or(o.Patience, 61*time.Minute), wait: max(cmp.Or(o.Wait, 5*time.Second), time.Second)}
		if s := o.Restart; s != nil {
			w.restart, w.status, w.servers.known = cmp.Or(s.RollingRestart, &tracking.Restart{}), s, s
		}
		if err := w.follow(ctx); !errors.Is(err, errStop) {
			yield(Event{}, err)
		}
	}
}

// errStop ends a watch without an error: it is over, or nobody listens.
var errStop = errors.New("stop")

type watch struct {
	c        *Client
	servers  servers
	yield    func(Event, error) bool
	patience time.Duration
	wait     time.Duration

	run     string
	restart *tracking.Restart // that is followed instead
	next    int               // number of the line to come
	status  *api.Status
	etag    string    // of status
	tag     string    // of the answer that is looked at
	since   time.Time // of the outage, zero if there is none
	attempt int       // in the outage
	quick   int       // answers in a row that came at once and told nothing
}

func (w *watch) emit(e Event) error {
	e.Run, e.Status = w.run, w.status
	if !w.yield(e, nil) {
		return errStop
	}
	return nil
}

func (w *watch) follow(ctx context.Context) error {
	for {
		server, asked := w.servers.current, time.Now()
		s, err := w.poll(ctx, server)
		if ctx.Err() != nil {
			return fmt.Errorf("httpapi: watch: %w", context.Cause(ctx))
		}
		if err == nil {
			err = w.servers.checkIdentity(s, w.status)
		}
		if err == nil && s != nil && w.status != nil && s.Revision < w.status.Revision {
			err = &api.Refusal{Kind: api.Unavailable, Reason: ReasonRecordBehind,
				Message: fmt.Sprintf("%s is at revision %d of the record, behind the %d that was seen", server, s.Revision, w.status.Revision),
				Remedy:  "Ask again: it catches up automatically."}
		} else if err == nil && s != nil && s.Stale && w.restart != nil {
			err = &api.Refusal{Kind: api.Unavailable, Reason: ReasonRecordBehind, Message: server + " is cut off",
				Remedy: "Ask another member."}
		}
		switch {
		case err != nil:
			err = w.handleFailure(ctx, server, err)
		default:
			err = w.handleResponse(ctx, server, s, time.Since(asked))
		}
		if err != nil {
			return err
		}
	}
}

// statusTime is ample for a status, also where the cluster does not answer.
const statusTime = 8 * time.Second

// poll asks server for a change. A nil Status says that there was none. Each round of an
// outage is more patient: a server may be slow, and not hang.
func (w *watch) poll(ctx context.Context, server string) (*api.Status, error) {
	q := request{method: http.MethodGet, path: statusPath, query: statusQuery()}
	q.timeout = min(w.c.timeout, statusTime<<min(w.servers.round, 8))
	// After an outage the first answer has to come at once, for EventBack, and in
	// full: the status that was seen last is that of the member that was lost.
	if w.etag != "" && w.since.IsZero() {
		q.header = map[string]string{"If-None-Match": w.etag, "Prefer": "wait=" + strconv.Itoa(int(w.wait/time.Second))}
		q.timeout = w.wait + statusTime
	}
	a, err := w.c.exchange(ctx, server, q)
	if no := refusalOf(err); no != nil && no.Reason == ReasonTooManyWaiting {
		// That is no outage: the server says so only if nothing has changed.
		return nil, wait.For(ctx, busyRetry+backoff(0))
	}
	if err != nil || a.status == http.StatusNotModified {
		return nil, err
	}
	s := new(api.Status)
	if err := a.decode(s); err != nil {
		return nil, err
	}
	w.tag = a.header.Get("ETag")
	return s, nil
}

// handleFailure is for no answer, and for one that is of no use.
func (w *watch) handleFailure(ctx context.Context, server string, err error) error {
	seen := w.status != nil
	// A server that is starting, or a proxy before it, may answer with nearly
	// anything. That we may not look stays true, though.
	var r *api.Refusal
	var failed *Error
	switch refused := errors.As(err, &r); {
	case temporary(err), busy(err), w.servers.learned(server):
	case !seen, refused && r.Kind == api.Forbidden, !refused && !errors.As(err, &failed):
		return err
	}
	w.servers.lost(w.since.IsZero())
	if w.since.IsZero() {
		w.since = time.Now()
		if seen {
			if stop := w.emit(Event{Type: EventLost, Server: server, Err: err, Planned: restarting(w.status)}); stop != nil {
				return stop
			}
		}
	}
	w.attempt++
	if w.servers.next() {
		return nil // at once
	}
	round := w.servers.round
	away := time.Since(w.since)
	if !seen && round >= w.c.retries {
		return err
	}
	if away >= w.patience {
		return fmt.Errorf("httpapi: watch: no usable server for %v: %w", away.Round(time.Second), err)
	}
	pause := min(backoff(round), w.patience-away)
	if stop := w.emit(Event{Type: EventRetry, Server: server, Err: err, Attempt: w.attempt, Next: pause}); stop != nil {
		return stop
	}
	if cause := wait.For(ctx, pause); cause != nil {
		return fmt.Errorf("httpapi: watch: %w", cause)
	}
	w.servers.nextRound()
	return nil
}

// handleResponse is for an answer that came after took.
func (w *watch) handleResponse(ctx context.Context, server string, s *api.Status, took time.Duration) error {
	newer := s != nil && (w.status == nil || s.Revision > w.status.Revision ||
		localWait(s) != localWait(w.status) || analysisTag(s) != analysisTag(w.status))
	if w.run == "" && s != nil && s.Run != nil {
		w.run = s.Run.ID
	}
	back, seen := !w.since.IsZero(), w.status != nil
	if s != nil {
		w.status, w.etag = s, w.tag
	}
	w.servers.answered(s)
	if back {
		e := Event{Type: EventBack, Server: server, Away: time.Since(w.since)}
		if s != nil && s.Transcript.Total >= w.next {
			e.Missed = s.Transcript.Total - w.next + 1
		}
		w.since, w.attempt = time.Time{}, 0
		if seen {
			if err := w.emit(e); err != nil {
				return err
			}
		}
	}
	if s != nil {
		if err := w.emitChanges(s, newer); err != nil {
			return err
		}
	}
	// A server that drains answers at once, and one behind a proxy may never hold
	// a request.
	if newer || back || took > 500*time.Millisecond {
		w.quick = 0
		if d := pace(s); d > 0 {
			_ = wait.For(ctx, d) // the next poll notices that ctx is done
		}
		return nil
	}
	pause := min(backoff(w.quick), time.Second)
	w.quick++
	if err := wait.For(ctx, pause); err != nil {
		return fmt.Errorf("httpapi: watch: %w", err)
	}
	return nil
}

// emitChanges yields what is new in s, and errStop if that was the end.
func (w *watch) emitChanges(s *api.Status, newer bool) error {
	switch r := s.RollingRestart; {
	case w.restart == nil:
	case r == nil || r.ID != w.restart.ID:
		return &api.Refusal{Kind: api.NotFound, Reason: ReasonRunReplaced, Remedy: "Check the status.",
			Message: "the restart has ended, and a later operation has replaced its result"}
	case r.InProgress():
		return w.emit(Event{Type: EventStatus})
	default:
		return cmp.Or(w.emit(Event{Type: EventEnd}), errStop)
	}
	over := s.Status == "none" || s.Status == string(tracking.Finished) || s.Status == string(tracking.Failed)
	if s.Run != nil && s.Run.ID != w.run {
		return &api.Refusal{Kind: api.NotFound, Reason: ReasonRunReplaced,
			Message: fmt.Sprintf("run %s is no longer in the record; it holds run %s, which is %s", w.run, s.Run.ID, s.Status),
			Remedy:  "Check the status: it shows the run that is on record."}
	}
	for _, line := range s.Transcript.Lines {
		if line.Seq < w.next {
			continue
		}
		if err := w.emitGap(line.Seq); err != nil {
			return err
		}
		w.next = line.Seq + 1
		if err := w.emit(Event{Type: EventLine, Line: line}); err != nil {
			return err
		}
	}
	if err := w.emitGap(s.Transcript.Total + 1); err != nil {
		return err
	}
	if newer {
		if err := w.emit(Event{Type: EventStatus}); err != nil {
			return err
		}
	}
	if !over {
		return nil
	}
	if err := w.emit(Event{Type: EventEnd}); err != nil {
		return err
	}
	return errStop
}

// emitGap yields the lines before seq that will never come.
func (w *watch) emitGap(seq int) error {
	if seq <= w.next {
		return nil
	}
	e := Event{Type: EventGap, From: w.next, To: seq - 1}
	w.next = seq
	return w.emit(e)
}
