package restart

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/stable"
)

// Never is a value for [Config.CloseAfter] with which a drain closes no long-lived connection. It waits for the clients
// to disconnect, and fails if they do not.
const Never time.Duration = -1

// longLived holds a drain's state for long-lived connections, such as WebSockets and streams.
type longLived struct {
	notifiedAt atomic.Int64 // when Draining was closed
	leftToStop atomic.Bool  // the functions of AttachStop run after this drain, and close opaque connections

	// These fields count the connections that the restart has closed since the drain began.
	closed atomic.Int64 // opaque connections and streams
	cut    atomic.Int64 // connections with other requests
}

// begin resets the counts of closed long-lived connections for a new drain. leftToStop is true if the application's
// stop functions, rather than the drain, will close hijacked and non-HTTP connections.
func (l *longLived) begin(leftToStop bool) {
	l.leftToStop.Store(leftToStop)
	l.closed.Store(0)
	l.cut.Store(0)
}

// opaque reports whether the library cannot see where the connection's requests begin and end, because the connection
// is hijacked or its server was not passed to Attach (as with protocols other than HTTP).
func (t *tracker) opaque() bool {
	state := t.state.Load()
	withoutHTTP := state == noState || http.ConnState(state) == http.StateHijacked
	return t.raw != nil && !t.h2c.Load() && withoutHTTP
}

// assess decides whether a drain waits for the connection t, closes it or ignores it. It adds the policy for long-lived
// connections, such as WebSockets, to the activity that judge reports. A drain, its error and the warnings before it
// all use this verdict. seq is t's activity counter, and at is when to check again, or 0. leftToStop is true if the
// application's stop functions run after the drain.
func (s *Sockets) assess(t *tracker, now int64, leftToStop bool) (v verdict, seq uint64, at int64) {
	v, seq, at = t.judge(now)
	end, closes := s.graceEnd(t, v, leftToStop)
	idle := v == quiet || v == recent

	switch {
	case idle && t.raw == nil: // it cannot be frozen, because the listener is not ours
		return exempt, seq, 0
	case t.opaque() && s.c.CloseAfter < 0: // hijacked or non-HTTP, and the drain must never close it
		return serving, seq, 0 // it fails the drain, as a request does
	case end > now:
		return inGrace, seq, end
	case closes:
		return expired, seq, 0
	case end > 0: // a stop function will close it
		return exempt, seq, 0
	}
	return v, seq, at
}

// graceEnd returns until when a drain waits for the long-lived connection t, whose verdict is v, and whether the drain
// then closes t. end is 0 if t has no grace period. leftToStop is true if the application's stop functions run after
// the drain.
func (s *Sockets) graceEnd(t *tracker, v verdict, leftToStop bool) (end int64, closes bool) {
	if t.opaque() {
		return s.opaqueGraceEnd(t, leftToStop)
	}

	// A drain closes an HTTP connection only if it came from a listener of s, and has a request in a handler.
	if t.raw == nil || v != serving {
		return 0, false
	}
	notifiedAt := s.long.notifiedAt.Load() // when the drain closed the Draining channel
	quietPeriod := int64(s.c.Quiet)

	// Even without CloseAfter, a drain closes event streams whose handlers have ignored their contexts. It first waits
	// for a quiet period after the last other response (answeredAt), which may still be on its way.
	if s.c.CloseAfter == 0 && t.onlyEventStreams() {
		return max(notifiedAt, t.answeredAt.Load()) + quietPeriod, true
	}
	if s.c.CloseAfter <= 0 { // not set, or Never
		return 0, false
	}

	end = notifiedAt + int64(s.c.CloseAfter)

	// An ordinary request on the connection extends that: it gets DrainBound from its start.
	if newest := t.newestOrdinary(); !newest.IsZero() {
		latestStart := notifiedAt + quietPeriod // a request that starts later gets no further extension
		began := min(int64(newest.Sub(s.epoch)), latestStart)
		end = max(end, began+int64(s.c.DrainBound))
	}
	return end, true
}

// opaqueGraceEnd implements graceEnd for a hijacked or non-HTTP connection.
func (s *Sockets) opaqueGraceEnd(t *tracker, leftToStop bool) (end int64, closes bool) {
	// Allow time for the first request, because a graceful stop would mistake a new connection for an idle one.
	firstRequestDue := t.accepted + int64(s.c.Quiet)

	grace := s.c.CloseAfter
	switch {
	case grace < 0: // Never
		return 0, false
	case leftToStop: // the stop functions close it
		return firstRequestDue, false
	case grace > 0: // the drain closes it
		return max(s.long.notifiedAt.Load()+int64(grace), firstRequestDue), true
	}
	return 0, false
}

// newestOrdinary returns the start time of the newest request that is not a stream, or the zero time if there is none.
// A drain gives such requests more time to finish than streams.
func (t *tracker) newestOrdinary() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if q.kind == ordinary {
			return q.since
		}
	}
	return time.Time{}
}

// closeOverdue closes a connection for which a restart can wait no longer. For the restart's Report, it counts as cut
// if an ordinary HTTP request was in flight, and otherwise as a closed long-lived connection.
func (s *Sockets) closeOverdue(t *tracker) {
	if t.opaque() || t.newestOrdinary().IsZero() { // opaque: hijacked or non-HTTP
		s.long.closed.Add(1)
	} else {
		s.long.cut.Add(1)
	}
	t.askedToClose.Store(false) // do not count it as retired
	t.resetOnClose()
	t.raw.Close()
	t.markClosed()
}

// drainWarnings returns warnings about the connections and requests that would make a drain fail now. stopFollows is
// true if the functions of AttachStop would run after the drain.
func (s *Sockets) drainWarnings(ctx context.Context, stopFollows bool) (list []error) {
	if s.c.CutRequests {
		return nil
	}

	const appAdvice = "The application can have a restart close them: restart.Config.CloseAfter."
	if busy := s.lastingConnections(ctx, stopFollows); len(busy) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s in use (%s): if that continues, new clients wait %v, and then the upgrade fails",
				humanize.Count(len(busy), "connection stays", "connections stay"), describePeers(busy), s.c.DrainBound),
			text: "Disconnect these clients for the upgrade. " + appAdvice,
		})
	}

	if open := s.lastingRequests(stopFollows); len(open) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s open (%s): unless the server ends such requests when it drains, "+
				"new clients would wait %v in each attempt, and then the upgrade fails",
				humanize.Count(len(open), "request stays", "requests stay"), describeRequests(open), s.c.DrainBound),
			text: "Let these requests finish, or disconnect their clients for the upgrade. " + appAdvice,
		})
	}

	if awaited := s.lastingTransfers(); len(awaited) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s in progress (%s): unless the server ends such requests when it drains, "+
				"the upgrade waits for them while the server keeps serving, for at most BusyTimeout",
				humanize.Count(len(awaited), "long request is", "long requests are"), describeRequests(awaited)),
			text: "Let these requests finish. The application can avoid the wait with CloseAfter or HandOver.",
		})
	}
	return list
}

// lastingConnections returns the hijacked or non-HTTP connections that would block a drain both now and after a wait of
// Config.Quiet, for a warning before the upgrade. stopFollows is true if the application's stop functions would run
// after the drain.
func (s *Sockets) lastingConnections(ctx context.Context, stopFollows bool) []*tracker {
	harmless := func(t *tracker) bool {
		v, _, _ := s.assess(t, s.now(), stopFollows)
		return isClosed(t.closed) || !t.opaque() || !v.blocks()
	}
	list := slices.DeleteFunc(s.connections(), harmless)
	if len(list) == 0 || sleepContext(ctx, s.c.Quiet) != nil {
		return nil
	}
	return slices.DeleteFunc(list, harmless)
}

// lastingRequests returns the requests that are likely to block a drain: event streams that it may not close, and
// requests older than DrainBound that make no progress. They are listed in a warning before the upgrade. stopFollows is
// true if the application's stop functions would run after the drain.
func (s *Sockets) lastingRequests(stopFollows bool) (list []Request) {
	now := s.now()
	for _, t := range s.connections() {
		// Skip opaque (hijacked or non-HTTP) connections, whose requests the library cannot see.
		if v, _, _ := s.assess(t, now, stopFollows); !v.blocks() || t.opaque() {
			continue
		}
		list = t.appendRequests(list, func(q *request) bool {
			if q.kind == eventStream {
				return q.cancel == nil
			}
			return !q.poll && time.Since(q.since) > s.c.DrainBound && !t.isTransfer(q, now)
		})
	}
	sortByAge(list)
	return list
}

// lastingTransfers returns the transfers that are too long for a drain, for a warning before the upgrade.
func (s *Sockets) lastingTransfers() (list []Request) {
	for _, t := range s.listTransfers() {
		if t.outlasts(s.c.DrainBound) {
			list = append(list, t.Request)
		}
	}
	return list
}

// describePeers formats the remote and local addresses of the oldest connections in list, as far as they are known.
// It changes list.
func describePeers(list []*tracker) string {
	list = slices.DeleteFunc(list, func(t *tracker) bool { return t.raw == nil })
	stable.Sort(list, func(a, b *tracker) int { return cmp.Compare(a.accepted, b.accepted) })
	return joinFirst(list, func(t *tracker) string {
		if from, ok := t.raw.RemoteAddr().(*net.TCPAddr); ok {
			return fmt.Sprintf("from %v to %v", from, t.raw.LocalAddr())
		}
		return fmt.Sprintf("to %v", t.raw.LocalAddr())
	})
}

// joinFirst joins the names of the first five elements of list with commas, followed by the number of remaining ones.
func joinFirst[T any](list []T, name func(T) string) string {
	const most = 5
	var names []string
	for _, v := range list[:min(len(list), most)] {
		names = append(names, name(v))
	}
	if len(list) > most {
		names = append(names, fmt.Sprintf("%d more", len(list)-most))
	}
	return strings.Join(names, ", ")
}
