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

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// WatchOptions are the options of [Client.Watch].
type WatchOptions struct {
	Run   string // ID of the upgrade or rollback to follow; the current one if empty
	After int    // skip the lines of the event log up to and including this sequence number

	// Patience is how long all servers may be unreachable before the watch fails. Zero means 61 minutes, one more than
	// a member's upgrade may take. Until the first response, [ClientConfig.Retries] applies instead.
	Patience time.Duration

	// Wait is how long a server may hold each long poll; 5 seconds if zero. A hung server is detected a few seconds
	// after that.
	Wait time.Duration

	// Restart, if not nil, makes the watch follow the rolling restart in this status instead of a run.
	Restart *api.Status
}

// An EventType identifies what an [Event] reports.
type EventType string

// The types of [Event]. Each comment lists the fields that are set in addition to Run and Status.
const (
	EventLine   EventType = "line"   // the next line of the run's event log (Line)
	EventGap    EventType = "gap"    // the server has dropped lines before they were seen (From, To)
	EventStatus EventType = "status" // the status has changed; follows the lines of that change
	EventLost   EventType = "lost"   // the server has stopped responding (Server, Err, Planned)
	EventRetry  EventType = "retry"  // still no server responds (Server, Err, Attempt, Next)
	EventBack   EventType = "back"   // a server responds again (Server, Away, Missed)
	EventEnd    EventType = "end"    // the run has ended or was removed; always the last event
)

// An Event is a change in an upgrade's progress or in the connection, as reported by [Client.Watch].
type Event struct {
	Type   EventType   // determines which other fields are set
	Run    string      // ID of the watched run; "" until there is one
	Status *api.Status // the latest status, or nil before the first; must not be modified

	Line     tracking.Line // the new line of the run's event log
	From, To int           // sequence numbers of the first and last missing log lines
	Server   string        // base URL of the server that failed or responded
	Err      error         // why the request failed
	Planned  bool          // the outage is expected, because a member was about to restart
	Attempt  int           // number of failed requests in this outage, starting at 1
	Next     time.Duration // delay until the next attempt
	Away     time.Duration // duration of the outage
	Missed   int           // number of log lines written during the outage, which follow this event
}

// Watch returns an iterator over the events of an upgrade or rollback, until that run ends. It changes nothing, so it
// can be stopped and restarted at any time.
//
// Watch continues across server restarts, and yields each line of the run's event log once and in order. It ignores
// responses that are stale, or older than one it has seen, and reports them as an outage of that server. While none
// of [ClientConfig.Servers] responds, it tries the other members at the addresses in the status. If a server has too
// many long polls (see [MaxWaiting]), Watch polls about once a second instead. If a release turns a standalone server
// into a fleet member, the run is out of sight during the trial, which is reported as an outage with the reason
// "OnTrial".
//
// An error is yielded last, with a zero Event. It means that ctx is done, a server refused the request, no server
// responded for [WatchOptions.Patience], or another run has replaced this one ([ReasonRunReplaced]).
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		w := &watch{c: c, servers: c.newServers(), yield: yield, run: o.Run, next: o.After + 1,
			patience: cmp.Or(o.Patience, 61*time.Minute), wait: max(cmp.Or(o.Wait, 5*time.Second), time.Second)}
		if s := o.Restart; s != nil {
			w.restart = cmp.Or(s.RollingRestart, &tracking.Restart{})
			w.status = s
			w.servers.known = s
		}
		if err := w.follow(ctx); !errors.Is(err, errStop) {
			yield(Event{}, err)
		}
	}
}

// errStop ends a watch without an error, because the run has ended or the caller has stopped iterating.
var errStop = errors.New("stop")

// A watch holds the state of one call of Client.Watch.
type watch struct {
	c        *Client
	servers  servers
	yield    func(Event, error) bool
	patience time.Duration
	wait     time.Duration

	run         string
	restart     *tracking.Restart // if not nil, followed instead of run
	next        int               // sequence number of the next transcript line
	status      *api.Status
	etag        string    // ETag of status
	pendingETag string    // ETag of the response being processed
	outageStart time.Time // start of the outage; zero if there is none
	attempt     int       // failed requests in this outage
	quick       int       // consecutive responses that came immediately and had no change

	roundCause error // a refusal in this round of an outage that matters more than the errors of the other servers

	acceptedSince time.Time // since when a server that has joined a fleet has looked accepted; otherwise zero
}

// emit yields e with the current run and status. It returns errStop if the caller has stopped iterating.
func (w *watch) emit(e Event) error {
	e.Run = w.run
	e.Status = w.status
	if !w.yield(e, nil) {
		return errStop
	}
	return nil
}

// follow polls the status and yields events until the watch ends. It returns errStop for a normal end.
func (w *watch) follow(ctx context.Context) error {
	for {
		server := w.servers.current
		asked := time.Now()
		status, err := w.poll(ctx, server)
		if ctx.Err() != nil {
			return fmt.Errorf("httpapi: watch: %w", context.Cause(ctx))
		}
		if err == nil && w.joinedFleet(status) {
			if end := w.endOfConversion(status); end != nil {
				return end
			}
			err = onTrialInFleet(server)
		}
		if err == nil {
			err = w.checkUsable(server, status)
		}

		var end error
		if err != nil {
			end = w.handleFailure(ctx, server, err)
		} else {
			end = w.handleResponse(ctx, server, status, time.Since(asked))
		}
		if end != nil {
			return end
		}
	}
}

// checkUsable returns an error if status comes from the wrong server, or is out of date. status is nil if nothing has
// changed.
func (w *watch) checkUsable(server string, status *api.Status) error {
	if status == nil {
		return nil
	}
	if err := w.servers.checkIdentity(status, w.status); err != nil {
		return err
	}

	if w.status != nil && status.Revision < w.status.Revision {
		return &api.Refusal{Kind: api.Unavailable, Reason: ReasonRecordBehind,
			Message: fmt.Sprintf("%s is at revision %d of the record, behind the %d that was seen",
				server, status.Revision, w.status.Revision),
			Remedy: "Ask again: it catches up automatically."}
	}
	if status.Stale {
		return &api.Refusal{Kind: api.Unavailable, Reason: ReasonRecordBehind, Message: server + " is cut off",
			Remedy: "Ask another member."}
	}
	return nil
}

// statusTime is the timeout of a status request. It is ample even if the server cannot reach its cluster.
const statusTime = 8 * time.Second

// poll waits for a status change on server, and returns nil if there was none. The timeout doubles with each round of
// an outage, in case the servers are merely slow.
func (w *watch) poll(ctx context.Context, server string) (*api.Status, error) {
	req := request{method: http.MethodGet, path: statusPath, query: statusQuery()}
	req.timeout = backoff.Delay(w.servers.round, statusTime, min(w.c.timeout, 256*statusTime))

	// A long poll needs an ETag. During an outage, the watch requests the full status instead: EventBack should come
	// promptly, and the ETag came from the member that was lost.
	inOutage := !w.outageStart.IsZero()
	if w.etag != "" && !inOutage {
		req.header = map[string]string{
			"If-None-Match": w.etag,
			"Prefer":        "wait=" + strconv.Itoa(int(w.wait/time.Second)),
		}
		req.timeout = w.wait + statusTime
	}

	answer, err := w.c.exchange(ctx, server, req)
	if refusal := refusalOf(err); refusal != nil && refusal.Reason == ReasonTooManyWaiting {
		// The server has no room for another long poll. It says so only if nothing has changed, so this is no outage.
		return nil, wait.For(ctx, busyRetry+retryDelay(0))
	}
	if err != nil {
		return nil, err
	}
	if answer.status == http.StatusNotModified {
		if w.status != nil && w.status.Waiting != nil {
			w.etag = "" // a wait changes its meaning as it lasts, which the tag does not cover
		}
		return nil, nil
	}

	status := new(api.Status)
	if err := answer.decode(status); err != nil {
		return nil, err
	}
	w.pendingETag = answer.header.Get("ETag") // becomes w.etag only if the watch accepts this status
	return status, nil
}

// handleFailure handles a poll that failed with err. It yields the outage events and selects the next server, backing
// off after each round. It returns an error if the watch must end.
func (w *watch) handleFailure(ctx context.Context, server string, err error) error {
	if !w.mayRetry(server, err) {
		return err
	}

	outageBegins := w.outageStart.IsZero()
	w.servers.lost(outageBegins)
	if outageBegins {
		if stop := w.beginOutage(server, err); stop != nil {
			return stop
		}
	}

	w.attempt++

	// A lost quorum or database explains the errors of the other servers, and a trial shows that the server responds.
	// So the watch keeps these to report at the end of the round.
	if refusal, ok := errors.AsType[*api.Refusal](err); ok {
		switch refusal.Reason {
		case reasons.NoQuorum, reasons.RecordUnavailable, reasons.OnTrial:
			w.roundCause = err
		}
	}
	if w.servers.next() {
		return nil // try the next server immediately
	}

	// Every server has failed in this round.
	return w.backOff(ctx, server, w.takeRoundError(err))
}

// beginOutage notes that an outage begins with the failure err of server. It yields EventLost, unless the watch has had
// no status yet. It returns an error if the watch must end.
func (w *watch) beginOutage(server string, err error) error {
	w.outageStart = time.Now()
	if w.status == nil {
		return nil
	}
	return w.emit(Event{Type: EventLost, Server: server, Err: err, Planned: restarting(w.status)})
}

// takeRoundError returns the error to report for a round in which all servers have failed. That is lastErr, unless a
// server has set w.roundCause, which is then forgotten.
func (w *watch) takeRoundError(lastErr error) error {
	cause := cmp.Or(w.roundCause, lastErr)
	w.roundCause = nil
	return cause
}

// mayRetry reports whether the watch continues after a poll of server has failed with err.
func (w *watch) mayRetry(server string, err error) bool {
	if temporary(err) || busy(err) {
		return true
	}
	if w.servers.learned(server) {
		return true // the caller has not chosen this address
	}
	if w.status == nil {
		return false // the watch has never worked
	}

	// A starting server or its proxy may return almost any error, so most are retried. A denied permission is final.
	if refusal, ok := errors.AsType[*api.Refusal](err); ok {
		return refusal.Kind != api.Forbidden
	}
	var failed *Error
	return errors.As(err, &failed)
}

// backOff pauses after a round in which every server has failed, and then begins the next round. It returns an error if
// the watch must end instead. err is the failure to report.
func (w *watch) backOff(ctx context.Context, server string, err error) error {
	round := w.servers.round
	outage := time.Since(w.outageStart)
	neverAnswered := w.status == nil
	// A watch that has never had a status gives up after the client's usual number of retries.
	if neverAnswered && round >= w.c.retries {
		return err
	}
	// Every watch gives up once the outage has used up its patience.
	if outage >= w.patience {
		return fmt.Errorf("httpapi: watch: no usable server for %v: %w", outage.Round(time.Second), err)
	}

	pause := min(retryDelay(round), w.patience-outage)
	retry := Event{Type: EventRetry, Server: server, Err: err, Attempt: w.attempt, Next: pause}
	if stop := w.emit(retry); stop != nil {
		return stop
	}
	if cause := wait.For(ctx, pause); cause != nil {
		return fmt.Errorf("httpapi: watch: %w", cause)
	}

	w.servers.nextRound()
	return nil
}

// handleResponse yields the events for a successful poll, and pauses if polls return too quickly. status is nil if
// nothing has changed, and took is the duration of the poll.
func (w *watch) handleResponse(ctx context.Context, server string, status *api.Status, took time.Duration) error {
	// Compare with the previous state of the watch, before adopt updates it.
	newer := w.isNewer(status)
	hadStatus := w.status != nil
	outageEnds := !w.outageStart.IsZero()
	w.adopt(status)

	if outageEnds {
		back := w.endOutage(server, status)
		if hadStatus { // EventBack pairs with EventLost, which only a watch with a status has yielded
			if err := w.emit(back); err != nil {
				return err
			}
		}
	}
	if status != nil {
		if err := w.emitChanges(status, newer); err != nil {
			return err
		}
	}

	// A poll was useful if it brought news, ended an outage, or took so long that the watch cannot spin.
	if newer || outageEnds || took > 500*time.Millisecond {
		w.pauseAfterUsefulPoll(ctx, status)
		return nil
	}
	return w.pauseAfterQuickPoll(ctx)
}

// adopt updates the watch after a successful poll. status is nil if nothing has changed.
func (w *watch) adopt(status *api.Status) {
	if status != nil {
		if w.run == "" && status.Run != nil { // without a run to follow, the watch takes the first that it sees
			w.run = status.Run.ID
		}
		w.status = status
		w.etag = w.pendingETag
	}
	w.servers.answered(status)
	w.roundCause = nil
}

// pauseAfterUsefulPoll follows a poll that had news or has waited for some. Only the watch of a large cluster pauses
// then, to limit the load.
func (w *watch) pauseAfterUsefulPoll(ctx context.Context, status *api.Status) {
	w.quick = 0
	if pause := pace(status); pause > 0 {
		_ = wait.For(ctx, pause) // the next poll notices that ctx is done
	}
}

// pauseAfterQuickPoll keeps the watch from spinning after a poll that has returned quickly and without news. A draining
// server responds immediately, and long polls may not work through a proxy.
func (w *watch) pauseAfterQuickPoll(ctx context.Context) error {
	pause := min(retryDelay(w.quick), time.Second)
	w.quick++
	if err := wait.For(ctx, pause); err != nil {
		return fmt.Errorf("httpapi: watch: %w", err)
	}
	return nil
}

// isNewer reports whether status, which may be nil, has news compared with the last one.
func (w *watch) isNewer(status *api.Status) bool {
	if status == nil {
		return false
	}
	if w.status == nil || status.Revision > w.status.Revision {
		return true
	}
	// These change without a new revision.
	newFacts := localWait(status) != localWait(w.status) || analysisTag(status) != analysisTag(w.status)
	return newFacts || headline(status) != headline(w.status)
}

// headline returns the server's summary of s, which also changes as time passes, such as when a member is overdue.
func headline(s *api.Status) string {
	if s.Situation == nil {
		return ""
	}
	return s.Situation.Headline
}

// endOutage records that server has answered with status after an outage, and returns the event that reports it.
func (w *watch) endOutage(server string, status *api.Status) Event {
	back := Event{Type: EventBack, Server: server, Away: time.Since(w.outageStart)}
	if status != nil && status.Transcript.Total >= w.next {
		back.Missed = status.Transcript.Total - w.next + 1
	}

	w.outageStart = time.Time{}
	w.attempt = 0
	return back
}

// emitChanges yields the lines of the event log in s that the caller has not seen, and a status event if newer is set.
// It returns errStop if the watched run has ended, and a refusal if another run has replaced it.
func (w *watch) emitChanges(s *api.Status, newer bool) error {
	// The watch of a rolling restart follows no run.
	if w.restart != nil {
		return w.emitRestart(s.RollingRestart)
	}

	// The record holds only one run, so another ID means that the watched run has been replaced.
	if s.Run != nil && s.Run.ID != w.run {
		return &api.Refusal{Kind: api.NotFound, Reason: ReasonRunReplaced,
			Message: fmt.Sprintf("run %s is no longer in the record; it holds run %s, which is %s",
				w.run, s.Run.ID, s.Status),
			Remedy: "Check the status: it shows the run that is on record."}
	}

	// The status "none" means that the record holds no run, so nothing is left to watch.
	over := s.Status == "none" || s.Status == string(tracking.Finished) || s.Status == string(tracking.Failed)
	if err := w.emitUnseenLines(&s.Transcript); err != nil {
		return err
	}
	if newer {
		if err := w.emit(Event{Type: EventStatus}); err != nil {
			return err
		}
	}
	if over {
		return w.emitEnd()
	}
	return nil
}

// emitUnseenLines yields the lines of transcript that the caller has not seen. The server may have dropped lines before
// any line that it sent, or after the last. Each such gap is an event too.
func (w *watch) emitUnseenLines(transcript *api.StatusTranscript) error {
	for _, line := range transcript.Lines {
		if line.Seq < w.next {
			continue // already yielded
		}
		if err := w.emitGap(line.Seq); err != nil {
			return err
		}
		w.next = line.Seq + 1
		if err := w.emit(Event{Type: EventLine, Line: line}); err != nil {
			return err
		}
	}
	return w.emitGap(transcript.Total + 1)
}

// emitRestart is emitChanges for a watch of a rolling restart, which yields only status and end events. current is the
// restart in the latest status, if any.
func (w *watch) emitRestart(current *tracking.Restart) error {
	if current == nil || current.ID != w.restart.ID {
		return &api.Refusal{Kind: api.NotFound, Reason: ReasonRunReplaced, Remedy: "Check the status.",
			Message: "the restart has ended, and a later operation has replaced its result"}
	}
	if current.InProgress() {
		return w.emit(Event{Type: EventStatus})
	}
	return w.emitEnd()
}

// emitEnd yields the last event of the watch, and returns errStop.
func (w *watch) emitEnd() error {
	if err := w.emit(Event{Type: EventEnd}); err != nil {
		return err
	}
	return errStop
}

// emitGap yields an EventGap if the server has dropped lines of the upgrade's event log, before line number seq, that
// this watch has not seen.
func (w *watch) emitGap(seq int) error {
	if seq <= w.next {
		return nil
	}
	e := Event{Type: EventGap, From: w.next, To: seq - 1}
	w.next = seq
	return w.emit(e)
}
