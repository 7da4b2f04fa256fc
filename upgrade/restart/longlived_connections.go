package restart

import (
	"net/http"
	"sync/atomic"
	"time"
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

// hijacked reports whether a handler of an attached server has taken over the connection, as for a WebSocket.
func (t *tracker) hijacked() bool { return t.opaque() && t.state.Load() != noState }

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
	case t.opaque() && s.config().CloseAfter < 0: // hijacked or non-HTTP, and the drain must never close it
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

	// An HTTP connection gets no grace period if its listener did not come from s (t.raw is nil), or if it has no
	// request in a handler.
	if t.raw == nil || v != serving {
		return 0, false
	}
	notifiedAt := s.long.notifiedAt.Load() // when the drain closed the Draining channel
	quietPeriod := int64(s.config().Quiet)

	// Even without CloseAfter, a drain closes event streams whose handlers have ignored their contexts. It first waits
	// for a quiet period after the last other response (answeredAt), which may still be on its way.
	if s.config().CloseAfter == 0 && t.onlyEventStreams() {
		return max(notifiedAt, t.answeredAt.Load()) + quietPeriod, true
	}
	if s.config().CloseAfter <= 0 { // not set, or Never
		return 0, false
	}

	return s.closeAfterEnd(t, notifiedAt), true
}

// closeAfterEnd returns when CloseAfter ends for the HTTP connection t, in the drain that was announced at notifiedAt.
// An ordinary request on the connection extends that time: it gets DrainBound from its start.
func (s *Sockets) closeAfterEnd(t *tracker, notifiedAt int64) int64 {
	end := notifiedAt + int64(s.config().CloseAfter)
	newest := t.newestOrdinary()
	if newest.IsZero() {
		return end
	}

	latestStart := notifiedAt + int64(s.config().Quiet) // a request that starts later gets no further extension
	began := min(int64(newest.Sub(s.epoch)), latestStart)
	return max(end, began+int64(s.config().DrainBound))
}

// opaqueGraceEnd implements graceEnd for a hijacked or non-HTTP connection.
func (s *Sockets) opaqueGraceEnd(t *tracker, leftToStop bool) (end int64, closes bool) {
	// Allow time for the first request, because a graceful stop would mistake a new connection for an idle one.
	firstRequestDue := t.accepted + int64(s.config().Quiet)

	grace := s.config().CloseAfter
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
	t.resetOnClose()
	t.closeUnderHandler()
}
