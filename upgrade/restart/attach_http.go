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
	next, prev *request
	target
	since  time.Time
	writer http.ResponseWriter // the server's own; valid only while the request is listed

	ctx      requestContext // only a GET has it, unless CloseAfter is Never
	kind     responseKind
	poll     bool // a request of package httpapi that ends at a drain, such as a long poll
	http1    bool
	unframed bool // the client speaks HTTP/1.0, which has no chunked encoding

	cancelled atomic.Bool // a drain has cancelled ctx as that of an event stream
	unlisted  bool        // the request has left the list, because it has ended or was aborted

	progress
	firstMoveInDrain int64 // the first value of movedAt that a drain has seen after it closed Draining
	ignoresDrain     bool  // the request has continued after Draining was closed
	outlastedPause   bool  // the same, but a stream that looks at Draining only when it writes may have missed it
}

func (q *request) describe() pendingRequest { return q.target.request(time.Since(q.since)) }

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
	_, internal := next.(traffic.Internal) // true if srv has no clients of the application
	wrapper := &handler{s: s, next: next}
	wrapper.mux, _ = unwrapped(next).(*http.ServeMux)
	if !internal {
		wrapper.next = &filtered{s: s, next: next}
		s.servesHTTP = true
	}
	srv.Handler = wrapper
	if packageOf(next) == h2cPackage { // clients of package h2c cannot be asked to disconnect, which causes a warning
		s.h2c.Store(true)
	}

	s.wrapConnState(srv, internal)
	s.wrapConnContext(srv)
	return nil
}

// wrapConnState makes srv report the states of its connections to s, and then to the application's own ConnState hook.
// internal marks one of the library's own servers.
func (s *Sockets) wrapConnState(srv *http.Server, internal bool) {
	appConnState := srv.ConnState
	srv.ConnState = func(c net.Conn, state http.ConnState) {
		s.connState(c, state, internal)
		if appConnState != nil {
			appConnState(c, state)
		}
	}
}

// wrapConnContext makes srv pass each connection's context through s.connContext, after the application's own
// ConnContext hook.
func (s *Sockets) wrapConnContext(srv *http.Server) {
	appConnContext := srv.ConnContext
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if appConnContext != nil {
			ctx = appConnContext(ctx, c)
			if ctx == nil {
				return nil // net/http panics with its own message
			}
		}
		return s.connContext(ctx, c)
	}
}

// connContext is the ConnContext hook of an attached server. It adds the tracker of c, which may be nil, to ctx.
func (s *Sockets) connContext(ctx context.Context, c net.Conn) context.Context {
	t := trackerOf(c)
	if t == nil && reflect.TypeOf(c).Comparable() {
		// The listener did not come from s, so the connection has no tracker yet.
		t = s.newTracker(nil, nil)
		s.foreign.Store(c, t)
	}

	if t != nil {
		ctx = lameduck.With(ctx, t.awaited)
	}
	return context.WithValue(ctx, trackerKey{}, t)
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
func (s *Sockets) connState(c net.Conn, state http.ConnState, internal bool) {
	t := s.findTracker(c)
	if t == nil {
		return
	}

	// These steps need the previous state, so they come before setState.
	t.detectH2C(state)
	if state == http.StateActive || state == http.StateIdle {
		t.detectTLSProtocol(c)
	}
	if state == http.StateClosed && !internal {
		s.meter.Drop(t.dropped(c))
	}
	t.setState(state)

	// A connection from another listener has no wrapper that would see its Close, so tracking ends here.
	foreign := t.raw == nil
	leavesServer := state == http.StateClosed || state == http.StateHijacked
	if foreign && leavesServer {
		s.foreign.Delete(c)
		t.markClosed()
	}
}

// findTracker returns the tracker of a connection that a server reports, or nil if it has none.
func (s *Sockets) findTracker(c net.Conn) *tracker {
	if t := trackerOf(c); t != nil {
		return t
	}
	if reflect.TypeOf(c).Comparable() { // otherwise it cannot be a map key
		if t, ok := s.foreign.Load(c); ok {
			return t.(*tracker)
		}
	}
	return s.hijackedTracker(c)
}

// detectTLSProtocol records the HTTP version that c has negotiated, if it uses TLS. The handshake must be complete, as
// it is for an active or idle connection. Otherwise ConnectionState would block.
func (t *tracker) detectTLSProtocol(c net.Conn) {
	tlsConn, ok := c.(*tls.Conn)
	if !ok {
		return
	}
	if known := t.proto.Load(); known == http1Proto || known == http2Proto {
		return
	}

	if tlsConn.ConnectionState().NegotiatedProtocol == "h2" {
		t.proto.Store(http2Proto)
	} else {
		t.proto.Store(http1Proto)
	}
}

// A handler wraps the Handler of an attached server.
type handler struct {
	s    *Sockets
	next http.Handler
	mux  *http.ServeMux // the application's handler, if it has that type
}

// ServeHTTP registers and counts the request. During a drain it also asks the client to disconnect, with Connection:
// close. The header is set before the handler runs, so a response that began before the drain keeps its connection, and
// the next response carries the header.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	t, _ := r.Context().Value(trackerKey{}).(*tracker)
	if h.s.redirectsToOldProcess(t, w, r) {
		return
	}

	// Register the request, so that a drain waits for it.
	next := h.next
	if t != nil {
		// The classifier wraps the handler, and watches the response to tell streams from ordinary requests.
		c := t.classify(h, w, r)
		next = c.asHandler()
		t.addRequest(&c.request, r.ProtoMajor)
		defer t.removeRequest(&c.request)
	}

	if h.s.asksToClose(r) || h.s.leavesClientsOf(t) {
		w.Header().Set("Connection", "close")
		if t != nil {
			h.s.noteCloseHeader(t, r)
		}
	}

	// Serve the request. If the handler has hijacked the connection, the meter must be notified when that closes.
	if onClose := h.s.meter.Serve(next, w, r); onClose != nil {
		t.afterClose(onClose) // t may be nil
	}

	// An HTTP/2 client opens with the method PRI. If the handler has not switched the connection to cleartext HTTP/2
	// (h2c), the server does not speak that protocol, so the connection counts as dropped.
	if r.Method == "PRI" && t != nil && !t.h2c.Load() {
		h.s.meter.Drop(traffic.Plain)
	}
}

// A filtered handler passes the application only those requests that the filter of its Sockets admits.
type filtered struct {
	s    *Sockets
	next http.Handler
}

func (f *filtered) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	admits := f.s.filter.Load()
	if admits == nil || (*admits)(f.next, w, r) {
		f.next.ServeHTTP(w, r)
	}
}

// noteCloseHeader records that the response to r, on the connection t, carries Connection: close. The client counts as
// asked to disconnect only if r had not announced that anyway. The first such response wakes the drain.
func (s *Sockets) noteCloseHeader(t *tracker, r *http.Request) {
	t.closeHeaderSet.Store(true)
	if !r.Close && !t.askedToClose.Load() {
		t.askedToClose.Store(true)
		s.notify()
	}
}

// asksToClose reports whether the response to r must ask the client to disconnect, because a drain is in progress.
func (s *Sockets) asksToClose(r *http.Request) bool {
	if !s.lameDuck.Load() {
		return false
	}
	if r.ProtoMajor < 2 {
		return true
	}

	// HTTP/2 has no Connection header; net/http turns it into a GOAWAY (golang/go#20977). If that changed, the drain
	// would wait for the connection like any other. A request that crosses the GOAWAY is lost if its body cannot be
	// sent twice. So GOAWAY is sent only once, after accepting has paused, when the client's next connection goes to
	// the new binary.
	return s.paused.Load()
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
	if !q.unlisted {
		t.unlist(q)
		t.noteTail(q)
	}
	t.mu.Unlock()
	if q.kind != eventStream && t.s.paused.Load() {
		t.answeredAt.Store(t.s.now())
	}
	t.seq.Add(1)
	t.s.notify()
}

// unlist removes q from the requests of the connection. t.mu must be held.
func (t *tracker) unlist(q *request) {
	if q.prev != nil {
		q.prev.next = q.next
	} else {
		t.reqs = q.next
	}
	if q.next != nil {
		q.next.prev = q.prev
	}
	q.unlisted = true
}
