package restart

import (
	"net"
	"net/http"
	"reflect"
)

// Package golang.org/x/net/http2/h2c hijacks each connection, and serves HTTP/2 on it, bypassing the handler of Attach.
// So its requests are neither listed nor counted, and its clients get no GOAWAY. But it keeps reporting to the server's
// ConnState whether a connection is active or idle. A drain waits for the active ones until DrainBound, and the restart
// then cuts them.

const h2cPackage = "golang.org/x/net/http2/h2c"

// packageOf returns the import path of the type of h, or of the handler that its Unwrap method returns. It is used to
// recognize an h2c handler without importing that package.
func packageOf(h http.Handler) string {
	t := reflect.TypeOf(unwrapped(h))
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.PkgPath()
}

// unwrapped returns the handler that the Unwrap method of h returns, or else h.
func unwrapped(h http.Handler) http.Handler {
	if w, ok := h.(interface{ Unwrap() http.Handler }); ok && w.Unwrap() != nil {
		return w.Unwrap()
	}
	return h
}

// hijackedTracker returns the tracker of the hijacked connection that c wraps, or nil. The h2c package's wrapper cannot
// be unwrapped, but its LocalAddr returns the same pointer as the wrapped connection's.
func (s *Sockets) hijackedTracker(c net.Conn) *tracker {
	switch addr := c.LocalAddr().(type) {
	case *net.TCPAddr, *net.UnixAddr:
		if t, ok := s.hijacked.Load(addr); ok {
			return t.(*tracker)
		}
	}
	return nil
}

// detectH2C marks the connection if package h2c has hijacked it to serve cleartext HTTP/2. A drain then waits for its
// requests, unlike for other hijacked connections. detectH2C must be called before the state of t changes to next.
func (t *tracker) detectH2C(next http.ConnState) {
	if t.raw == nil {
		return
	}

	switch next {
	case http.StateHijacked:
		// Package h2c reports later states for its own wrapper, which hijackedTracker recognizes by this address.
		t.s.hijacked.Store(t.raw.LocalAddr(), t)
		if t.proto.Load() == http2Proto { // it began with the preface of HTTP/2
			t.markH2C()
		}
	case http.StateActive, http.StateIdle:
		// A hijacked connection reports these states only if package h2c serves it.
		if http.ConnState(t.state.Load()) == http.StateHijacked {
			t.markH2C()
		}
	}
}

// markH2C records that package h2c serves the connection. Its protocol is not yet HTTP/2 if it began as HTTP/1, with
// the header Upgrade: h2c.
func (t *tracker) markH2C() {
	t.proto.Store(http2Proto)
	t.h2c.Store(true)
	t.s.h2c.Store(true)
	t.s.meter.Reach()
}
