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
	"time"

	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A request is being served. It is an element of a list of its connection.
type request struct {
	next, prev   *request
	method, path string
	since        time.Time

	kind     responseKind
	cancel   context.CancelCauseFunc // of a GET, if CloseAfter is set
	poll     bool                    // a long poll of package httpapi, which ends when a drain begins
	http1    bool
	unframed bool // HTTP/1.0 has no chunks
}

type trackerKey struct{}

// Attach lets a restart see the requests of srv. Call it once for each server, before
// Serve: it wraps Handler and chains ConnState and ConnContext, so these must be set.
//
// The requests are also counted for canary analysis. Handlers therefore get a wrapper of the
// ResponseWriter, which has the same methods and Unwrap. Apply middleware before Attach: a
// request is not counted if its writer has been replaced by one with other methods.
//
// Never call Shutdown or SetKeepAlivesEnabled on srv before a drain is done, unless the
// process is really to end: both lose requests.
//
// If you wrap a listener on its way to Serve, its connections must have NetConn()
// net.Conn, as those of package tls do; others count as the host's own. Requests of a
// server that listens on sockets of its own are waited for too, but nobody can stop new
// ones.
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
				return nil // net/http has its own word for that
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

// trackerOf returns the track of the connection that c is or is made of.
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

func (s *Sockets) connState(c net.Conn, st http.ConnState, internal bool) {
	t := trackerOf(c)
	if t == nil && reflect.TypeOf(c).Comparable() {
		if v, ok := s.foreign.Load(c); ok {
			t = v.(*tracker)
		}
	}
	if t == nil {
		if t = s.hijackedTrack(c); t == nil {
			return
		}
	}
	t.detectH2C(st)
	if tc, ok := c.(*tls.Conn); ok && (st == http.StateActive || st == http.StateIdle) {
		if p := t.proto.Load(); p != http1Proto && p != http2Proto {
			// A connection is active after its handshake only: this does not wait.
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

type handler struct {
	s    *Sockets
	next http.Handler
}

// ServeHTTP lists and counts the request and, in a lame duck, asks the client to leave. The
// header is set before the handler runs: a response that has begun keeps its connection, and
// the next one on it carries the header.
//
// HTTP/2 has no such header; net/http makes it a GOAWAY (golang/go#20977). Should
// it cease to, the connection would be waited for like any other. What a client
// sends while the GOAWAY is on its way is lost if its body cannot be sent twice, so
// there is one only: after accepting has paused, when the client's next
// connection is the next program's.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	t, _ := r.Context().Value(trackerKey{}).(*tracker)
	next := h.next
	if t != nil {
		q := request{method: r.Method, path: r.URL.Path, since: time.Now()}
		if q.http1, q.unframed = r.ProtoMajor < 2, !r.ProtoAtLeast(1, 1); q.path == "" {
			q.path = r.URL.Host // CONNECT
		}
		if asksForEvents(r) {
			q.kind = eventStream
		}
		if h.s.c.CloseAfter > 0 {
			next, r = t.classify(&q, next, w, r)
		}
		t.addRequest(&q, r.ProtoMajor)
		defer t.removeRequest(&q)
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

// awaited is lameduck.Awaited for the request that is being served.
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

func (t *tracker) addRequest(q *request, major int) {
	t.mu.Lock()
	if q.next = t.reqs; q.next != nil {
		q.next.prev = q
	}
	t.reqs = q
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
	t.mu.Unlock()
	t.seq.Add(1)
	t.s.notify()
}
