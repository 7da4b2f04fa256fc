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
	return someOf(list, func(r Request) string {
		return fmt.Sprintf("%s %s (%v)", r.Method, r.Path, r.Age.Round(time.Millisecond))
	})
}

func sortByAge(list []Request) {
	slices.SortFunc(list, func(a, b Request) int { return cmp.Compare(b.Age, a.Age) })
}

// A verdict is what a connection is to a drain.
type verdict int

const (
	hosts    verdict = iota // hijacked, or of a server that is not attached
	serving                 // a request is in a handler
	unlisted                // a request of h2c may be in flight: it is waited for, but fails no drain
	between                 // part of a request or of an answer is under way
	recent                  // nothing under way, but not silent for long
	quiet                   // silent for long enough to be frozen
	frozen
)

// goneAway is how long an HTTP/2 connection that was told to go away must be
// silent: its client opens no more streams, but must have heard.
const goneAway = 100 * time.Millisecond

// judge returns the verdict on a connection, the seq it holds for, and for
// recent when it may become quiet.
func (t *track) judge(now int64) (v verdict, seq uint64, at int64) {
	if h := t.held(); h != nil && h.parked.Load() {
		return frozen, h.seq, 0
	}
	seq = t.seq.Load()
	state := t.state.Load()
	silent := int64(t.s.c.Quiet)
	since := max(t.seen.Load(), t.accepted)
	switch {
	case t.h2c.Load():
		if http.ConnState(state) != http.StateIdle {
			return unlisted, seq, 0
		}
	case http.ConnState(state) == http.StateHijacked:
		return hosts, seq, 0
	case t.busy():
		return serving, seq, 0
	case state == noState:
		// Between Accept and the server's first word, or nobody's we know.
		if now-since < silent {
			return recent, seq, since + silent
		}
		return hosts, seq, 0
	case http.ConnState(state) == http.StateActive, http.ConnState(state) == http.StateClosed:
		return between, seq, 0
	}
	switch p := t.proto.Load(); {
	case t.sentGoAway():
		silent = min(silent, int64(goneAway))
	case t.dirty.Load() && p != http2Proto && p != tlsProto:
		// In HTTP/2 and in a TLS handshake not every byte is of a request.
		return between, seq, 0
	}
	if now-since < silent {
		return recent, seq, since + silent
	}
	return quiet, seq, 0
}

// sentGoAway reports whether the connection speaks HTTP/2, and was asked to leave. Its server
// takes no more streams (RFC 9113, 6.8), so what still arrives begins no request.
func (t *track) sentGoAway() bool { return t.proto.Load() == http2Proto && t.told.Load() }

func (t *track) busy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reqs != nil
}

// oldest returns when the longest-running request began, zero if there is none.
func (t *track) oldest() (since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		since = q.since
	}
	return since
}

// requests adds those of t to list for which wanted is true.
func (t *track) requests(list []Request, wanted func(*request) bool) []Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if wanted(q) {
			list = append(list, Request{q.method, q.path, time.Since(q.since)})
		}
	}
	return list
}

func (s *Sockets) connections() []*track {
	s.connMu.Lock()
	defer s.connMu.Unlock()
	list := make([]*track, 0, len(s.conns))
	for t := range s.conns {
		list = append(list, t)
	}
	return list
}

// settle freezes what may be frozen, and closes what has had its grace time. It reports
// how many connections have something under way, how many others need more time, how
// many of the application's there are, and when to look again. Connections of h2c are
// left out once the drain is overdue.
func (s *Sockets) settle(overdue bool) (busy, unsettled, hostsOwn int, next int64) {
	now := s.now()
	for _, t := range s.connections() {
		v, seq, at := t.judge(now)
		if t.raw == nil && (v == quiet || v == recent) {
			continue // not ours to hold, and nothing under way on it
		}
		if overdue && t.h2c.Load() {
			continue
		}
		t.endStreams()
		switch end, closes := s.graceEnd(t, v); {
		case t.opaque() && s.c.CloseAfter < 0:
			v = serving // it fails the drain, as a request does
		case end > now:
			v, at = recent, end // its grace time is not over
		case closes:
			s.closeOverdue(t)
			continue
		case end > 0:
			continue // a stop will end it
		}
		switch v {
		case frozen:
		case hosts:
			hostsOwn++
		case quiet:
			t.freeze(seq)
			unsettled++
		case recent:
			unsettled++
			if next == 0 || at < next {
				next = at
			}
		default:
			busy++
		}
	}
	return busy, unsettled, hostsOwn, next
}

// unasked counts the connections of list that have not been asked to leave and
// that waiting longer may help: not those that serve one long request, not HTTP/2,
// which is not asked yet, and not opaque ones that something else will end.
func (s *Sockets) unasked(list []*track) (n int) {
	now := s.now()
	for _, t := range list {
		select {
		case <-t.closed:
			continue
		default:
		}
		v, _, _ := t.judge(now)
		if t.told.Load() || v == hosts || t.proto.Load() == http2Proto {
			continue
		}
		if end, _ := s.graceEnd(t, v); end > 0 && t.opaque() {
			continue
		}
		if since := t.oldest(); !since.IsZero() && time.Since(since) > s.c.Quiet {
			continue
		}
		n++
	}
	return n
}

// countConns counts what a program that ends now leaves behind.
func (s *Sockets) countConns() (idle, cut, hostsOwn int) {
	now := s.now()
	for _, t := range s.connections() {
		switch v, _, _ := t.judge(now); {
		case v == hosts:
			hostsOwn++
		case v == serving, v == unlisted, v == between, t.raw != nil && !t.sentGoAway() && unread(t.raw):
			cut++
		default:
			idle++
		}
	}
	return idle, cut + int(s.long.cut.Load()), hostsOwn + int(s.long.closed.Load())
}

// dismiss closes the frozen connections whose clients have said nothing since:
// whoever speaks later finds that out, and connects again.
func (s *Sockets) dismiss() {
	for _, t := range s.connections() {
		h := t.held()
		if h == nil || !h.parked.Load() || unread(t.raw) {
			continue
		}
		t.told.Store(true) // counted as retired
		t.raw.Close()
		t.letGo(h)
	}
}

// busyError names what is in the way.
func (s *Sockets) busyError() *BusyError {
	e := &BusyError{Bound: s.c.DrainBound}
	now := s.now()
	var opaque []*track
	for _, t := range s.connections() {
		switch v, _, _ := t.judge(now); {
		case t.opaque():
			if end, _ := s.graceEnd(t, v); end == 0 && (v != hosts || s.c.CloseAfter < 0) {
				opaque = append(opaque, t)
			}
		case v == serving:
			e.Requests = t.requests(e.Requests, func(*request) bool { return true })
		case v == between:
			e.Half++
		case (v == quiet || v == recent) && t.raw != nil && !t.h2c.Load():
			e.Restless++
		}
	}
	e.Unattached, e.peers = len(opaque), describePeers(opaque)
	sortByAge(e.Requests)
	return e
}
