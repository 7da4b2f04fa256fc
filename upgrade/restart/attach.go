package restart

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A request describes an HTTP request that is being served. The requests of one connection form a linked list.
type request struct {
	next, prev   *request
	method, path string
	since        time.Time

	kind     responseKind
	cancel   context.CancelCauseFunc // cancels a GET, unless CloseAfter is Never; otherwise nil
	poll     bool                    // a request of package httpapi that ends at a drain, such as a long poll
	http1    bool
	unframed bool // the client speaks HTTP/1.0, which has no chunked encoding

	cancelled atomic.Bool // a drain has called cancel

	progress
	firstMoveInDrain int64 // the first value of movedAt that a drain has seen after it closed Draining
	ignoresDrain     bool  // the request has continued after Draining was closed
}

func (q *request) describe() Request { return Request{q.method, q.path, time.Since(q.since)} }

// trackerKey is the context key for the tracker of a request's connection.
type trackerKey struct{}

// Attach tracks the requests of srv, so that a restart can wait for them to finish. Call it once for each server,
// before Serve. It wraps srv.Handler, srv.ConnState and srv.ConnContext, so do not change those fields afterwards.
//
// The requests are also counted for canary analysis, which compares a new binary's responses with those of the previous
// one. Handlers therefore get a wrapper of the ResponseWriter, which has the same methods and Unwrap. Apply middleware
// before Attach: a request is not counted if its writer has been replaced by one with other methods.
//
// Never call Shutdown or SetKeepAlivesEnabled on srv before a drain is done, unless the process is shutting down: both
// lose requests.
//
// If you wrap the listener before passing it to Serve, its connections must have a method NetConn() net.Conn, as those
// of package tls do. Otherwise they count as connections of an unattached server. If srv uses a listener that did not
// come from s, a drain waits for its requests too, but cannot prevent new ones.
func (s *Sockets) Attach(srv *http.Server) error {
	if srv == nil {
		return fmt.Errorf("restart: attach: no server: %w", os.ErrInvalid)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.servers, srv) {
		return fmt.Errorf("restart: attach: this server is attached already: %w", os.ErrExist)
	}
	s.servers = append(s.servers, srv)

	next := srv.Handler
	if next == nil {
		next = http.DefaultServeMux
	}
	_, internal := next.(traffic.Internal)
	srv.Handler = &handler{s: s, next: next}
	if packageOf(next) == h2cPackage {
		s.h2c.Store(true)
	}

	state := srv.ConnState
	srv.ConnState = func(c net.Conn, st http.ConnState) {
		s.connState(c, st, internal)
		if state != nil {
			state(c, st)
		}
	}

	conn := srv.ConnContext
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if conn != nil {
			if ctx = conn(ctx, c); ctx == nil {
				return nil // net/http panics with its own message
			}
		}
		t := trackerOf(c)
		if t == nil && reflect.TypeOf(c).Comparable() {
			t = s.newTracker(nil, nil)
			s.foreign.Store(c, t)
		}
		if t != nil {
			ctx = lameduck.With(ctx, t.awaited)
		}
		return context.WithValue(ctx, trackerKey{}, t)
	}
	return nil
}

// trackerOf returns the tracker of c or of a connection that c wraps, or nil if there is none.
func trackerOf(c net.Conn) *tracker {
	for c != nil {
		switch w := c.(type) {
		case interface{ tracked() *tracker }:
			return w.tracked()
		case interface{ NetConn() net.Conn }:
			c = w.NetConn()
		default:
			return nil
		}
	}
	return nil
}

// connState is the ConnState hook of an attached server. It updates the state and protocol in the tracker of c. It also
// counts dropped connections, unless internal is true, which marks one of the library's own servers.
func (s *Sockets) connState(c net.Conn, st http.ConnState, internal bool) {
	t := trackerOf(c)
	if t == nil && reflect.TypeOf(c).Comparable() {
		if v, ok := s.foreign.Load(c); ok {
			t = v.(*tracker)
		}
	}
	if t == nil {
		if t = s.hijackedTracker(c); t == nil {
			return
		}
	}
	t.detectH2C(st)
	if tc, ok := c.(*tls.Conn); ok && (st == http.StateActive || st == http.StateIdle) {
		if p := t.proto.Load(); p != http1Proto && p != http2Proto {
			// ConnectionState does not block here: the handshake is complete in both states.
			p = http1Proto
			if tc.ConnectionState().NegotiatedProtocol == "h2" {
				p = http2Proto
			}
			t.proto.Store(p)
		}
	}
	if st == http.StateClosed && !internal {
		s.meter.Drop(t.dropped(c))
	}
	t.setState(st)
	if t.raw == nil && (st == http.StateClosed || st == http.StateHijacked) {
		s.foreign.Delete(c)
		t.markClosed()
	}
}

// A handler wraps the Handler of an attached server.
type handler struct {
	s    *Sockets
	next http.Handler
}

// ServeHTTP registers and counts the request. During a drain it also asks the client to disconnect, with Connection:
// close. The header is set before the handler runs, so a response that began before the drain keeps its connection, and
// the next response carries the header.
//
// HTTP/2 has no such header; net/http turns it into a GOAWAY (golang/go#20977). If that changed, the drain would wait
// for the connection like any other. A request that crosses the GOAWAY is lost if its body cannot be sent twice. So
// GOAWAY is sent only once, after accepting has paused, when the client's next connection goes to the new binary.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	t, _ := r.Context().Value(trackerKey{}).(*tracker)
	next := h.next
	if t != nil {
		c := t.classify(next, w, r)
		next = c.asHandler()
		if c.cancel != nil {
			defer c.cancel(nil) // only after the meter, which takes a cancelled context for a client that has left
		}
		t.addRequest(&c.request, r.ProtoMajor)
		defer t.removeRequest(&c.request)
	}
	if h.s.lameDuck.Load() && (r.ProtoMajor < 2 || h.s.paused.Load()) {
		w.Header().Set("Connection", "close")
		if t != nil {
			t.closeHeaderSet.Store(true)
		}
		if t != nil && !r.Close && !t.askedToClose.Load() {
			t.askedToClose.Store(true)
			h.s.notify()
		}
	}
	if closed := h.s.meter.Serve(next, w, r); closed != nil {
		t.afterClose(closed)
	}
	if r.Method == "PRI" && t != nil && !t.h2c.Load() { // the client speaks HTTP/2, and the server does not
		h.s.meter.Drop(traffic.Plain)
	}
}

// awaited lets a long poll respond early when a restart is waiting for it; see lameduck.Awaited. It marks the current
// request as a long poll, and returns a channel that is closed when a drain begins. It returns nil if the drain need
// not wait to send Connection: close, because that header is already set or the connection uses HTTP/2.
func (t *tracker) awaited() <-chan struct{} {
	t.mu.Lock()
	if t.reqs != nil {
		t.reqs.poll = true
	}
	t.mu.Unlock()
	if t.closeHeaderSet.Load() || t.proto.Load() == http2Proto {
		return nil
	}
	t.s.mu.Lock()
	defer t.s.mu.Unlock()
	return t.s.lameDuckBegun
}

// addRequest registers q as being served on this connection, so that a drain waits for it. major is the request's major
// HTTP version.
func (t *tracker) addRequest(q *request, major int) {
	t.mu.Lock()
	q.next = t.reqs
	if q.next != nil {
		q.next.prev = q
	}
	t.reqs = q
	t.tail = downloadTail{} // the connection's traffic no longer shows its progress
	t.mu.Unlock()
	if p := t.proto.Load(); p != http1Proto && p != http2Proto {
		p = http1Proto
		if major >= 2 {
			p = http2Proto
		}
		t.proto.Store(p)
	}
	t.seq.Add(1)
}

// removeRequest unregisters the finished request q, and wakes a waiting drain.
func (t *tracker) removeRequest(q *request) {
	t.mu.Lock()
	if q.prev != nil {
		q.prev.next = q.next
	} else {
		t.reqs = q.next
	}
	if q.next != nil {
		q.next.prev = q.prev
	}
	t.noteTail(q)
	t.mu.Unlock()
	if q.kind != eventStream && t.s.paused.Load() {
		t.answeredAt.Store(t.s.now())
	}
	t.seq.Add(1)
	t.s.notify()
}
