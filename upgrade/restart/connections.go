package restart

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// A Request is one that was being served.
type Request struct {
	Method, Path string // without query: that may hold secrets
	Age          time.Duration
}

// A BusyError is returned by a Drain that has reached DrainBound with requests still in
// flight. The drain was undone, and nothing was lost.
type BusyError struct {
	Bound    time.Duration
	Requests []Request // being served, oldest first
	Half     int       // connections with part of a request received, or an answer half sent
	Restless int       // connections that have not been silent for Quiet, although nothing is under way

	// Unattached are connections of servers that were not given to Attach, and on which a
	// client speaks all the time: nobody can tell when a request ends there. If CloseAfter
	// is Never, silent and hijacked ones count too.
	Unattached int
	peers      string // the addresses of those connections
}

func (e *BusyError) Error() string {
	var parts []string
	add := func(n int, one, many, rest string) {
		if n > 0 {
			parts = append(parts, humanize.Count(n, one, many)+" "+rest)
		}
	}
	add(len(e.Requests), "request is", "requests are", "still in flight: "+describeRequests(e.Requests)+
		"; let them finish, or disconnect their clients; the application can end them when Draining is closed, or set CloseAfter")
	add(e.Half, "connection is", "connections are", "half-way through a request or a response; "+
		"try again; the application can set its ReadHeaderTimeout and WriteTimeout below DrainBound")
	add(e.Restless, "connection is", "connections are", "never idle for long enough; try again; the application can lower Quiet")
	add(e.Unattached, "connection is", "connections are", "still in use ("+e.peers+"); disconnect these clients; "+
		"the application can have a restart close them, with CloseAfter, or Attach the server if it is an http.Server")
	return fmt.Sprintf("restart: drain: after %v %s", e.Bound, strings.Join(parts, "; and "))
}

func describeRequests(list []Request) string {
	return joinFirst(list, func(r Request) string {
		return fmt.Sprintf("%s %s (%v)", r.Method, r.Path, r.Age.Round(time.Millisecond))
	})
}

func sortByAge(list []Request) {
	slices.SortFunc(list, func(a, b Request) int { return cmp.Compare(b.Age, a.Age) })
}

// A verdict is what a connection is to a drain.
type verdict int

const (
	appOwned verdict = iota // hijacked, or of a server that is not attached
	serving                 // a request is in a handler
	unlisted                // a request of h2c may be in flight: it is waited for, but fails no drain
	partial                 // part of a request or of an answer is under way
	recent                  // nothing under way, but not silent for long
	quiet                   // silent for long enough to be frozen
	frozen

	// Only assess returns these.
	inGrace // it is closed, or left to a stop, at a known time
	expired // it is to be closed now
	exempt  // a drain neither waits for it nor closes it
)

// blocks reports whether a connection fails a drain if it keeps the verdict v.
func (v verdict) blocks() bool { return v == serving || v == partial || v == recent || v == quiet }

// quietAfterGoAway is how long an HTTP/2 connection that was told to go away must be
// silent: its client opens no more streams, but must have heard.
const quietAfterGoAway = 100 * time.Millisecond

// judge returns the verdict on a connection, the seq it holds for, and for
// recent when it may become quiet.
func (t *tracker) judge(now int64) (v verdict, seq uint64, at int64) {
	if h := t.currentHold(); h != nil && h.parked.Load() {
		return frozen, h.seq, 0
	}
	seq = t.seq.Load()
	state := t.state.Load()
	silent := int64(t.s.c.Quiet)
	since := max(t.silentSince.Load(), t.accepted)
	switch {
	case t.h2c.Load():
		if http.ConnState(state) != http.StateIdle {
			return unlisted, seq, 0
		}
	case http.ConnState(state) == http.StateHijacked:
		return appOwned, seq, 0
	case t.busy():
		return serving, seq, 0
	case state == noState:
		// Between Accept and the server's first word, or nobody's we know.
		if now-since < silent {
			return recent, seq, since + silent
		}
		return appOwned, seq, 0
	case http.ConnState(state) == http.StateActive, http.ConnState(state) == http.StateClosed:
		return partial, seq, 0
	}
	switch p := t.proto.Load(); {
	case t.sentGoAway():
		silent = min(silent, int64(quietAfterGoAway))
	case t.dirty.Load() && p != http2Proto && p != tlsProto:
		// In HTTP/2 and in a TLS handshake not every byte is of a request.
		return partial, seq, 0
	}
	if now-since < silent {
		return recent, seq, since + silent
	}
	return quiet, seq, 0
}

// sentGoAway reports whether the connection speaks HTTP/2, and was asked to leave. Its server
// takes no more streams (RFC 9113, 6.8), so what still arrives begins no request.
func (t *tracker) sentGoAway() bool { return t.proto.Load() == http2Proto && t.askedToClose.Load() }

func (t *tracker) busy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reqs != nil
}

// onlyPolls reports whether all requests on t are long polls of package httpapi.
func (t *tracker) onlyPolls() bool {
	return t.appendRequests(nil, func(q *request) bool { return !q.poll }) == nil
}

// oldestRequestStart returns when the longest-running request began, zero if there is none.
func (t *tracker) oldestRequestStart() (since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		since = q.since
	}
	return since
}

// appendRequests adds those of t to list for which wanted is true.
func (t *tracker) appendRequests(list []Request, wanted func(*request) bool) []Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if wanted(q) {
			list = append(list, Request{q.method, q.path, time.Since(q.since)})
		}
	}
	return list
}

func (s *Sockets) connections() []*tracker {
	s.connMu.Lock()
	defer s.connMu.Unlock()
	list := make([]*tracker, 0, len(s.conns))
	for t := range s.conns {
		list = append(list, t)
	}
	return list
}

// settle freezes what may be frozen, and closes what has had its grace time. It reports
// how many connections have something under way, how many others need more time, how
// many of the application's there are, and when to look again. Connections of h2c are
// left out once the drain is overdue.
func (s *Sockets) settle(overdue bool) (busy, unsettled, owned int, next int64) {
	now := s.now()
	for _, t := range s.connections() {
		if overdue && t.h2c.Load() {
			continue
		}
		t.endStreams()
		switch v, seq, at := s.assess(t, now, s.long.leftToStop.Load()); v {
		case frozen, exempt:
		case expired:
			s.closeOverdue(t)
		case appOwned:
			owned++
		case quiet:
			t.freeze(seq)
			unsettled++
		case recent, inGrace:
			unsettled++
			if next == 0 || at < next {
				next = at
			}
		default:
			busy++
		}
	}
	return busy, unsettled, owned, next
}

// countUnasked counts the connections of list that have not been asked to leave and
// that waiting longer may help: not those that serve one long request, not HTTP/2,
// which is not asked yet, and not opaque ones that something else will end.
func (s *Sockets) countUnasked(list []*tracker) (n int) {
	now := s.now()
	for _, t := range list {
		select {
		case <-t.closed:
			continue
		default:
		}
		v, _, _ := t.judge(now)
		if t.askedToClose.Load() || v == appOwned || t.proto.Load() == http2Proto {
			continue
		}
		if end, _ := s.graceEnd(t, v, s.long.leftToStop.Load()); end > 0 && t.opaque() {
			continue
		}
		if since := t.oldestRequestStart(); !since.IsZero() && time.Since(since) > s.c.Quiet {
			continue
		}
		n++
	}
	return n
}

// countConns counts what a program that ends now leaves behind.
func (s *Sockets) countConns() (idle, cut, owned int) {
	now := s.now()
	for _, t := range s.connections() {
		switch v, _, _ := t.judge(now); {
		case v == appOwned:
			owned++
		case v == serving, v == unlisted, v == partial, t.raw != nil && !t.sentGoAway() && hasUnread(t.raw):
			cut++
		default:
			idle++
		}
	}
	return idle, cut + int(s.long.cut.Load()), owned + int(s.long.closed.Load())
}

// closeFrozen closes the frozen connections whose clients have said nothing since:
// whoever speaks later finds that out, and connects again.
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

// thawLate lets the frozen connections read again on which a request has arrived, and reports whether there was one. It
// closes the other frozen ones then, or their requests could keep a drain going for ever.
func (s *Sockets) thawLate() bool {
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

// busyError names what is in the way.
func (s *Sockets) busyError() *BusyError {
	e := &BusyError{Bound: s.c.DrainBound}
	now := s.now()
	var opaque []*tracker
	for _, t := range s.connections() {
		switch v, _, _ := s.assess(t, now, s.long.leftToStop.Load()); {
		case t.opaque():
			if v.blocks() {
				opaque = append(opaque, t)
			}
		case v == serving, v == inGrace, v == expired:
			e.Requests = t.appendRequests(e.Requests, func(*request) bool { return true })
		case v == partial:
			e.Half++
		case v.blocks() && !t.h2c.Load():
			e.Restless++
		}
	}
	e.Unattached, e.peers = len(opaque), describePeers(opaque)
	sortByAge(e.Requests)
	return e
}
