package restart

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// A pendingRequest describes an HTTP request that was still in flight when a drain timed out. See busyError.
type pendingRequest struct {
	Method, Path string // the HTTP method and URL path, without the query, which may hold secrets
	// Age is how long the request had been running.
	Age time.Duration

	target target
}

// A busyError is returned by [Sockets.Drain] if requests are still in flight after [Config.DrainBound]. The drain was
// undone: the server keeps serving, and no request was lost.
type busyError struct {
	// Bound is the time limit that was exceeded, [Config.DrainBound].
	Bound time.Duration
	// Requests lists the requests that handlers were still serving, oldest first.
	Requests []pendingRequest
	// Half counts the connections with a partly received request or a partly sent response.
	Half int
	// Restless counts the connections that had no request in flight, but had not been silent for [Config.Quiet].
	Restless int

	// Unattached counts the continuously active connections of servers that were not passed to [Sockets.Attach]. The
	// library cannot see where their requests end. If [Config.CloseAfter] is [Never], silent and hijacked connections
	// count too.
	Unattached int
	ports      string // where the server has accepted those connections

	conns     []*tracker // those of Requests and Unattached, for the log
	predicted bool       // the drain has not waited for Requests, because it could not have finished them
}

// Error lists the requests and connections that blocked the drain, with a remedy for each kind. It names
// no path and no client's address, because it reaches the status and webhooks.
func (e *busyError) Error() string {
	inFlight := "still in flight: " + describeRequests(e.Requests) +
		"; let them finish, or disconnect their clients, which the server's log names; " +
		"the application can end them when Draining is closed, cut them with CloseAfter, or keep them with HandOver"

	if e.predicted {
		return "restart: drain: " + humanize.Count(len(e.Requests), "long request is", "long requests are") + " " + inFlight
	}

	var parts []string
	add := func(count int, singular, plural, problem string) {
		if count > 0 {
			parts = append(parts, humanize.Count(count, singular, plural)+" "+problem)
		}
	}
	add(len(e.Requests), "request is", "requests are", inFlight)
	add(e.Half, "connection is", "connections are", "half-way through a request or a response; "+
		"try again; the application can set its ReadHeaderTimeout and WriteTimeout below DrainBound")
	add(e.Restless, "connection is", "connections are", "never idle for long enough; try again; the application can lower Quiet")
	add(e.Unattached, "connection is", "connections are", "still in use ("+e.ports+"); "+
		"disconnect these clients, which the server's log names; "+
		"the application can have a restart close them, with CloseAfter, or Attach the server if it is an http.Server")
	return fmt.Sprintf("restart: drain: after %v %s", e.Bound, strings.Join(parts, "; and "))
}

func sortByAge(list []pendingRequest) {
	sort.SliceStable(list, func(i, j int) bool { return list[i].Age > list[j].Age })
}

// A verdict classifies a connection for a drain.
type verdict int

const (
	appOwned verdict = iota // managed by the application: hijacked, or its server is not attached
	serving                 // a request is in a handler
	unlisted                // an h2c request may be in flight: a drain waits for it, but does not fail
	partial                 // a request is partly received, or a response partly sent
	recent                  // no request in flight, but recently active
	quiet                   // silent for long enough to be frozen
	frozen

	// Only assess returns these.
	inGrace // will be closed, or left to a stop function, at a known time
	expired // must be closed now
	exempt  // a drain neither waits for it nor closes it
)

// blocks reports whether a connection in the state v makes a drain fail if it stays so: it has a request in flight, or
// could still start one because reading from it is not suspended yet.
func (v verdict) blocks() bool { return v == serving || v == partial || v == recent || v == quiet }

// judge classifies the connection for a drain, at the time now. It also returns the value of the activity counter t.seq
// for which the verdict holds and, for a recently active connection, the time at which it may become quiet.
func (t *tracker) judge(now int64) (v verdict, seq uint64, quietAt int64) {
	if hold := t.currentHold(); hold != nil && hold.parked.Load() {
		return frozen, hold.seq, 0 // a drain has stopped the server from reading
	}

	// Load the counter first, so that any later activity invalidates the verdict.
	seq = t.seq.Load()
	rawState := t.state.Load()
	state := http.ConnState(rawState)
	quietPeriod := int64(t.s.config().Quiet)
	silentSince := max(t.silentSince.Load(), t.accepted)
	recentlyActive := now-silentSince < quietPeriod

	switch {
	case t.h2c.Load():
		if state != http.StateIdle {
			return unlisted, seq, 0 // an h2c request may be in flight, but no handler of ours sees it
		}
	case state == http.StateHijacked:
		return appOwned, seq, 0
	case t.busy():
		return serving, seq, 0
	case rawState == noState:
		// No server has reported a state. If the connection was active just now, an attached server may yet do so.
		if recentlyActive {
			return recent, seq, silentSince + quietPeriod
		}
		return appOwned, seq, 0 // after this long a silence, its server is taken to be unattached
	case state == http.StateActive, state == http.StateClosed:
		return partial, seq, 0 // no handler runs, but a request is partly received, or a response partly sent
	}

	// What remains is an idle h2c connection, or any other that is new or idle.
	if t.requestIsArriving() {
		return partial, seq, 0
	}

	if recentlyActive {
		return recent, seq, silentSince + quietPeriod
	}
	return quiet, seq, 0
}

// requestIsArriving reports whether a request has begun to arrive on a new or idle connection, because bytes have been
// read from it. That does not follow in HTTP/2 or a TLS handshake, where not every byte belongs to a request.
func (t *tracker) requestIsArriving() bool {
	proto := t.proto.Load()
	bytesAreRequests := proto != http2Proto && proto != tlsProto
	return t.dirty.Load() && bytesAreRequests
}

// sentGoAway reports whether the connection speaks HTTP/2 and was asked to disconnect. Its server accepts no more
// streams (RFC 9113, 6.8), so data that still arrives starts no request. The client still gets all of Config.Quiet to
// disconnect: a closed socket would answer that data with a reset, which fails its requests (golang/go#18701).
func (t *tracker) sentGoAway() bool { return t.proto.Load() == http2Proto && t.askedToClose.Load() }

// busy reports whether a handler is serving a request on the connection.
func (t *tracker) busy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reqs != nil
}

// onlyPolls reports whether all requests on t are long polls of the library's own API, which do not count as the
// application's unfinished work.
func (t *tracker) onlyPolls() bool {
	return t.appendRequests(nil, func(q *request) bool { return !q.poll }) == nil
}

// oldestRequestStart returns the start time of the longest-running request, or the zero time if there is none.
func (t *tracker) oldestRequestStart() (since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		since = q.since
	}
	return since
}

// appendRequests appends to list the connection's in-flight requests for which wanted returns true.
func (t *tracker) appendRequests(list []pendingRequest, wanted func(*request) bool) []pendingRequest {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if wanted(q) {
			list = append(list, q.describe())
		}
	}
	return list
}

// connections returns a snapshot of all open connections.
func (s *Sockets) connections() []*tracker {
	s.connMu.Lock()
	defer s.connMu.Unlock()
	return slices.AppendSeq(make([]*tracker, 0, len(s.conns)), maps.Keys(s.conns))
}

// busyError returns an error that describes the requests and connections that block the drain.
func (s *Sockets) busyError() *busyError {
	busy := &busyError{Bound: s.config().DrainBound}
	var opaque []*tracker // connections whose requests are invisible: hijacked, or of a server not passed to Attach
	var withRequests []*tracker

	now := s.now()
	for _, t := range s.connections() {
		verdict, _, _ := s.assess(t, now, s.long.leftToStop.Load())
		switch {
		case t.opaque():
			if verdict.blocks() {
				opaque = append(opaque, t)
			}
		case verdict == serving, verdict == inGrace, verdict == expired:
			busy.Requests = t.appendRequests(busy.Requests, func(*request) bool { return true })
			withRequests = append(withRequests, t)
		case verdict == partial:
			busy.Half++ // part-way through a request or a response
		case verdict.blocks() && !t.h2c.Load(): // a cleartext HTTP/2 (h2c) connection never fails a drain
			busy.Restless++ // no request in flight, but not yet silent for Config.Quiet
		}
	}

	busy.Unattached = len(opaque)
	busy.ports = describePorts(opaque)
	sortByAge(busy.Requests)
	busy.conns = slices.Concat(withRequests, opaque)
	return busy
}
