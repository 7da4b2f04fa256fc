package restart

import (
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// What is spoken on a connection, as far as is known.
const (
	unknownProto int32 = iota
	plainProto         // not TLS, and not HTTP/2 from its first bytes on
	tlsProto           // TLS, before the handshake has said what for
	http1Proto
	http2Proto
)

// noState stands before the first http.ConnState: no attached server has spoken
// of the connection.
const noState = -1

// A tracker is what is known of one connection. Whoever changes what a survey
// reads does it first and adds to seq last: a judgement over an unchanged seq
// still holds.
type tracker struct {
	s    *Sockets
	raw  net.Conn // nil if it was accepted by a listener that is not ours
	gate *gate    // the listener that has accepted raw

	accepted       int64
	seq            atomic.Uint64
	state          atomic.Int32 // http.ConnState or noState
	proto          atomic.Int32
	silentSince    atomic.Int64 // when the silence of its client began
	dirty          atomic.Bool  // bytes were read since it was new or idle
	reading        atomic.Bool  // the server is in Read
	askedToClose   atomic.Bool  // an answer that asks the client to leave is on its way
	closeHeaderSet atomic.Bool  // like told, but also if the request itself said Connection: close
	h2c            atomic.Bool  // it was hijacked to speak HTTP/2
	hungUp         atomic.Bool  // a read has found that the client is gone

	closed chan struct{}
	once   sync.Once

	mu           sync.Mutex
	readDeadline time.Time // the read deadline that the server wants
	hold         *hold
	reqs         *request // being served, newest first

	onClose func() // may be nil
}

// A hold asks a connection to read nothing more. It succeeds (parked) only if
// the reader finds that nothing has happened since the connection was judged:
// then nothing of it is in user space but the server's blocked Read.
type hold struct {
	seq     uint64
	parked  atomic.Bool
	release chan struct{}
}

// wrapConn returns c so wrapped that it is tracked until it is closed. What the
// wrapper embeds keeps sendfile and CloseWrite working.
func (g *gate) wrapConn(c net.Conn) net.Conn {
	t := g.s.newTracker(c, g)
	switch c := c.(type) {
	case *net.TCPConn:
		return &tcpConn{TCPConn: c, t: t}
	case *net.UnixConn:
		return &unixConn{UnixConn: c, t: t}
	default:
		return &otherConn{Conn: c, t: t}
	}
}

func (s *Sockets) newTracker(raw net.Conn, g *gate) *tracker {
	t := &tracker{s: s, raw: raw, gate: g, accepted: s.now(), closed: make(chan struct{})}
	t.state.Store(noState)
	s.connMu.Lock()
	s.conns[t] = struct{}{}
	s.connMu.Unlock()
	s.meter.AddConnections(1)
	return t
}

func (t *tracker) markClosed() {
	t.once.Do(func() {
		t.mu.Lock()
		close(t.closed)
		onClose := t.onClose
		t.mu.Unlock()
		if onClose != nil {
			onClose()
		}
		t.s.connMu.Lock()
		delete(t.s.conns, t)
		t.s.connMu.Unlock()
		t.s.meter.AddConnections(-1)
		if t.raw != nil {
			t.s.hijacked.Delete(t.raw.LocalAddr())
		}
		if t.askedToClose.Load() && http.ConnState(t.state.Load()) != http.StateHijacked {
			t.s.retired.Add(1)
		}
		t.s.notify()
	})
}

// afterClose calls f when the connection is closed. It does so at once if t is nil, or closed already.
func (t *tracker) afterClose(f func()) {
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		if !isClosed(t.closed) {
			t.onClose = f
			return
		}
	}
	f()
}

func (t *tracker) read(p []byte) (int, error) {
	if http.ConnState(t.state.Load()) == http.StateNew {
		t.resetSilence() // the client could not go on while the server did its part of a handshake
	}
	for {
		t.reading.Store(true)
		n, err := t.raw.Read(p)
		t.reading.Store(false)
		if n > 0 {
			t.noteRead(p[:n])
			return n, err
		}
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			if err != nil && !errors.Is(err, net.ErrClosed) {
				t.hungUp.Store(true)
			}
			return n, err
		}
		t.mu.Lock()
		h := t.hold
		t.mu.Unlock()
		if h == nil {
			return n, err
		}
		if hasUnread(t.raw) {
			t.resetSilence() // the server was late, and the client was not silent
		}
		if t.seq.Load() != h.seq {
			t.releaseHold(h)
			t.s.notify() // judge it again
			continue
		}
		h.parked.Store(true)
		t.s.notify()
		select {
		case <-h.release:
		case <-t.closed:
			return 0, net.ErrClosed
		}
	}
}

func (t *tracker) noteRead(p []byte) {
	if t.proto.Load() == unknownProto {
		t.proto.Store(sniffProto(p))
	}
	t.dirty.Store(true)
	t.resetSilence()
}

// resetSilence counts the client's silence from now on.
func (t *tracker) resetSilence() {
	t.silentSince.Store(t.s.now())
	t.seq.Add(1)
}

// sniffProto tells from the first bytes of a connection what is spoken on it.
func sniffProto(p []byte) int32 {
	switch {
	case p[0] == 0x16: // a TLS handshake record
		return tlsProto
	case len(p) >= 3 && string(p[:3]) == "PRI": // RFC 9113, 3.4
		return http2Proto
	}
	return plainProto
}

// setReadDeadline remembers what the server wants while the connection is held.
func (t *tracker) setReadDeadline(d time.Time, both bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readDeadline = d
	if both {
		if t.hold == nil {
			return t.raw.SetDeadline(d)
		}
		return t.raw.SetWriteDeadline(d)
	}
	if t.hold != nil {
		return nil
	}
	return t.raw.SetReadDeadline(d)
}

// freeze asks the connection to park if nothing has happened since seq.
func (t *tracker) freeze(seq uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hold != nil {
		return
	}
	t.hold = &hold{seq: seq, release: make(chan struct{})}
	t.raw.SetReadDeadline(longAgo()) // fails only on a closed connection
}

// thaw lets a connection read again.
func (t *tracker) thaw() {
	t.mu.Lock()
	h := t.hold
	t.mu.Unlock()
	if h != nil {
		t.releaseHold(h)
	}
}

func (t *tracker) releaseHold(h *hold) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hold != h {
		return
	}
	t.hold = nil
	t.raw.SetReadDeadline(t.readDeadline)
	close(h.release)
}

// currentHold returns the hold in effect, nil if there is none.
func (t *tracker) currentHold() *hold {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hold
}

// parked reports whether the connection is frozen.
func (t *tracker) parked() bool {
	h := t.currentHold()
	return h != nil && h.parked.Load()
}

// setState is told by an attached server.
func (t *tracker) setState(st http.ConnState) {
	if st == http.StateIdle {
		t.dirty.Store(false)
		t.silentSince.Store(t.s.now())
	}
	t.state.Store(int32(st))
	t.seq.Add(1)
	t.s.notify()
}

type tcpConn struct {
	*net.TCPConn
	t *tracker
}

func (c *tcpConn) Read(p []byte) (int, error)        { return c.t.read(p) }
func (c *tcpConn) Close() error                      { defer c.t.markClosed(); return c.TCPConn.Close() }
func (c *tcpConn) SetDeadline(d time.Time) error     { return c.t.setReadDeadline(d, true) }
func (c *tcpConn) SetReadDeadline(d time.Time) error { return c.t.setReadDeadline(d, false) }
func (c *tcpConn) tracked() *tracker                 { return c.t }

type unixConn struct {
	*net.UnixConn
	t *tracker
}

func (c *unixConn) Read(p []byte) (int, error)        { return c.t.read(p) }
func (c *unixConn) Close() error                      { defer c.t.markClosed(); return c.UnixConn.Close() }
func (c *unixConn) SetDeadline(d time.Time) error     { return c.t.setReadDeadline(d, true) }
func (c *unixConn) SetReadDeadline(d time.Time) error { return c.t.setReadDeadline(d, false) }
func (c *unixConn) tracked() *tracker                 { return c.t }

type otherConn struct {
	net.Conn
	t *tracker
}

func (c *otherConn) Read(p []byte) (int, error)        { return c.t.read(p) }
func (c *otherConn) Close() error                      { defer c.t.markClosed(); return c.Conn.Close() }
func (c *otherConn) SetDeadline(d time.Time) error     { return c.t.setReadDeadline(d, true) }
func (c *otherConn) SetReadDeadline(d time.Time) error { return c.t.setReadDeadline(d, false) }
func (c *otherConn) tracked() *tracker                 { return c.t }
