package restart

import (
	"slices"
	"time"
)

// settle makes one pass of a drain over all connections: it stops reading from idle ones, and closes those whose grace
// period is over. It counts the connections that have a request in flight (busy), that need more time for another
// reason (unsettled), and that the application manages itself. nextPass is the time for the next pass, or 0.
func (s *Sockets) settle(overdue bool) (busy, unsettled, appManaged int, nextPass int64) {
	now := s.now()
	for _, t := range s.connections() {
		if overdue && t.h2c.Load() {
			continue // the drain's time is up, and cleartext HTTP/2 (h2c) connections must not fail it
		}
		t.endStreams()

		// leftToStop: the application's stop functions will close hijacked and non-HTTP connections after the drain.
		verdict, activitySeq, recheckAt := s.assess(t, now, s.long.leftToStop.Load())
		switch verdict {
		case frozen, exempt:
			// There is nothing to wait for.
		case expired:
			s.closeOverdue(t)
		case appOwned:
			appManaged++
		case quiet:
			t.freeze(activitySeq) // stop reading, unless the connection has been active since the verdict
			unsettled++
		case recent, inGrace:
			unsettled++
			if nextPass == 0 || recheckAt < nextPass {
				nextPass = recheckAt
			}
		default:
			busy++
		}
	}
	return busy, unsettled, appManaged, nextPass
}

// countKeepAlive counts the connections in list that have not yet been sent Connection: close, except those for which
// waiting would not help. The first phase of a drain waits until the count is zero.
func (s *Sockets) countKeepAlive(list []*tracker) (n int) {
	now := s.now()
	for _, t := range list {
		if s.awaitsCloseHeader(t, now) {
			n++
		}
	}
	return n
}

// awaitsCloseHeader reports whether the connection t has not been sent Connection: close, but may soon get a response
// with that header.
func (s *Sockets) awaitsCloseHeader(t *tracker, now int64) bool {
	if isClosed(t.closed) {
		return false
	}
	verdict, _, _ := t.judge(now)
	// A client that has been asked to close needs no second header. An appOwned connection cannot get one, because it
	// is hijacked or its server is not attached.
	if t.askedToClose.Load() || verdict == appOwned {
		return false
	}
	if t.proto.Load() == http2Proto {
		return false // HTTP/2 connections are asked only after accepting has paused
	}

	graceEnd, _ := s.graceEnd(t, verdict, s.long.leftToStop.Load())
	if graceEnd > 0 && t.opaque() {
		return false // a hijacked or non-HTTP connection is closed when its grace period ends
	}

	// A long-running request delays the next one, whose response would carry the header.
	oldest := t.oldestRequestStart()
	hasLongRequest := !oldest.IsZero() && time.Since(oldest) > s.config().Quiet
	return !hasLongRequest
}

// countConns counts the connections that would be lost if the process exited now: idle ones, those with a request in
// flight, and those that the application manages. It includes the long-lived connections that the drain has closed.
func (s *Sockets) countConns() (idle, cut, owned int) {
	now := s.now()
	for _, t := range s.connections() {
		verdict, _, _ := t.judge(now)
		switch {
		case verdict == appOwned:
			owned++
		case verdict == serving, verdict == unlisted, verdict == partial:
			cut++
		case t.raw != nil && !t.sentGoAway() && hasUnread(t.raw): // a request has arrived, but was not read
			cut++
		default:
			idle++
		}
	}
	return idle, cut + int(s.long.cut.Load()), owned + int(s.long.closed.Load())
}

// closeFrozen closes the idle connections from which a drain has stopped reading, unless data has arrived since. Their
// clients notice, and reconnect for their next request.
func (s *Sockets) closeFrozen() {
	for _, t := range s.connections() {
		if t.parked() && !hasUnread(t.raw) {
			t.askedToClose.Store(true) // counted as retired
			t.raw.Close()
			t.thaw()
			t.markClosed()
		}
	}
}

// resumeLateRequests resumes reading on the connections that a drain had suspended as idle, but on which a request has arrived
// since, and reports whether there were any. If so, it closes the other suspended connections, whose requests could
// otherwise prolong the drain indefinitely.
func (s *Sockets) resumeLateRequests() bool {
	late := func(t *tracker) bool { return t.parked() && !t.sentGoAway() && hasUnread(t.raw) }
	if !slices.ContainsFunc(s.connections(), late) {
		return false
	}
	s.closeFrozen()
	for _, t := range s.connections() {
		if late(t) {
			t.resetSilence()
			t.thaw()
		}
	}
	return true
}

// closeAsRetired closes an idle connection so that it counts for Report.Retired, like one whose client was asked to
// disconnect.
func (t *tracker) closeAsRetired() {
	t.askedToClose.Store(true)
	t.raw.Close()
}

// closableWhenIdle reports whether t, whose state is v, is idle and can be closed without losing a request.
func (t *tracker) closableWhenIdle(v verdict) bool {
	return v == quiet && t.raw != nil && !hasUnread(t.raw)
}
