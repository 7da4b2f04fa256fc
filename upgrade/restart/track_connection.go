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

// The protocol of a connection, as far as it is known.
const (
	unknownProto int32 = iota
	plainProto         // the first bytes were neither TLS nor the HTTP/2 preface
	tlsProto           // TLS, before the application protocol is negotiated
	http1Proto
	http2Proto
)

// noState is the state of a connection for which no attached server has reported an http.ConnState.
const noState = -1

// A tracker holds the state of one client connection. Code that changes a field that judge reads increments seq
// afterwards, so a verdict remains valid as long as seq is unchanged.
type tracker struct {
	s    *Sockets
	raw  net.Conn // nil if the connection's listener did not come from Sockets
	gate *gate    // the listener that accepted raw

	accepted       int64
	seq            atomic.Uint64
	state          atomic.Int32 // http.ConnState or noState
	proto          atomic.Int32
	silentSince    atomic.Int64 // when the client fell silent, as a value of Sockets.now
	activeSince    atomic.Int64 // when the client last sent data after a silence of Config.Quiet
	dirty          atomic.Bool  // bytes were read since the connection was last new or idle
	reading        atomic.Bool  // the server is in Read
	askedToClose   atomic.Bool  // a response asks the client to disconnect
	closeHeaderSet atomic.Bool  // like askedToClose, but also set if the request itself had Connection: close
	h2c            atomic.Bool  // the connection was hijacked to speak HTTP/2
	hungUp         atomic.Bool  // a read found that the client has disconnected
	answeredAt     atomic.Int64 // when a request other than an event stream last ended during a drain
	sentBytes      atomic.Int64 // counted by write
	sentAt         atomic.Int64 // when write last sent anything

	closed chan struct{}
	once   sync.Once

	mu           sync.Mutex
	readDeadline time.Time // the deadline that the server set, restored after a hold
	hold         *hold
	reqs         *request     // the requests being served, newest first
	tail         downloadTail // of the last response, unless another request has begun since

	onClose func() // may be nil
}

// A hold is a request to freeze a connection, so that nothing more is read from it. The reader sets parked only if seq
// is unchanged, that is, if nothing has happened since the connection was judged idle. The server's Read then blocks,
// and new data stays in the kernel.
type hold struct {
	seq     uint64
	parked  atomic.Bool
	release chan struct{}
}

// wrapConn wraps c so that it is tracked until it is closed. The wrapper embeds the concrete connection type, which
// keeps sendfile and CloseWrite working.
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

// newTracker starts tracking the connection raw, which the listener g has accepted, so that a drain can wait for it.
// Both arguments are nil if the application opened the listener without s.
func (s *Sockets) newTracker(raw net.Conn, g *gate) *tracker {
	t := &tracker{s: s, raw: raw, gate: g, accepted: s.now(), closed: make(chan struct{})}
	t.state.Store(noState)
	s.connMu.Lock()
	s.conns[t] = struct{}{}
	s.connMu.Unlock()
	s.meter.AddConnections(1)
	return t
}

// markClosed unregisters a closed connection, updates the counters and wakes a waiting drain. Only the first call has
// an effect.
func (t *tracker) markClosed() {
	t.once.Do(func() {
		t.announceClose()
		t.unregister()
		if t.leftOnRequest() {
			t.s.retired.Add(1)
		}
		t.s.notify()
	})
}

// announceClose closes the channel t.closed, and then calls the onClose callback without holding t.mu.
func (t *tracker) announceClose() {
	t.mu.Lock()
	close(t.closed)
	t.readDeadline = longAgo() // so that setReadDeadline skips no call, and reports the closed connection
	onClose := t.onClose
	t.mu.Unlock()

	if onClose != nil {
		onClose()
	}
}

// unregister removes a closed connection from the tables of its Sockets, and from the count of open connections.
func (t *tracker) unregister() {
	t.s.connMu.Lock()
	delete(t.s.conns, t)
	t.s.connMu.Unlock()

	t.s.meter.AddConnections(-1)
	if t.raw != nil {
		t.s.hijacked.Delete(t.raw.LocalAddr())
	}
}

// leftOnRequest reports whether a closed connection counts for Report.Retired: a drain had asked its client to
// disconnect, and it was not hijacked.
func (t *tracker) leftOnRequest() bool {
	return t.askedToClose.Load() && http.ConnState(t.state.Load()) != http.StateHijacked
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

// read implements Read for a tracked connection, and notes the client's activity. It also blocks while a drain holds
// the connection, so that no request starts just before a restart.
func (t *tracker) read(p []byte) (int, error) {
	if http.ConnState(t.state.Load()) == http.StateNew {
		t.resetSilence() // the client had to wait while the server did its part of a handshake
	}

	for {
		t.reading.Store(true)
		n, err := t.raw.Read(p)
		t.reading.Store(false)
		if n > 0 {
			t.noteRead(p[:n])
			return n, err
		}
		if err == nil {
			return n, nil
		}
		if !deadlineExceeded(err) {
			if !errors.Is(err, net.ErrClosed) { // the client has ended the connection, not the server
				t.hungUp.Store(true)
			}
			return n, err
		}

		// The read has timed out. Without a hold, the deadline was the server's own, and the server gets the error.
		hold := t.currentHold()
		if hold == nil {
			return n, err
		}

		// A drain has interrupted the read to hold the connection. Wait until it is released, and then read again.
		if err := t.waitOutHold(hold); err != nil {
			return 0, err
		}
	}
}

// deadlineExceeded reports whether a read has failed because of its deadline. That is how net/http ends a read after
// every request, so the usual form of the error is recognized without the reflection of errors.Is.
func deadlineExceeded(err error) bool {
	if failed, ok := err.(*net.OpError); ok && failed.Err == os.ErrDeadlineExceeded {
		return true
	}
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// waitOutHold freezes a connection whose read a drain has interrupted, until the drain releases hold. It returns at
// once if the connection has been active since the drain judged it idle, and fails if the connection is closed.
func (t *tracker) waitOutHold(hold *hold) error {
	if hasUnread(t.raw) {
		t.resetSilence() // the server was late, and the client was not silent
	}
	if wasActive := t.seq.Load() != hold.seq; wasActive {
		t.releaseHold(hold)
		t.s.notify() // the drain must judge the connection again
		return nil
	}

	hold.parked.Store(true)
	t.s.notify()
	select {
	case <-hold.release:
		return nil
	case <-t.closed:
		return net.ErrClosed
	}
}

// noteRead records that the bytes p have arrived from the client, so that a drain does not take the connection for
// idle.
func (t *tracker) noteRead(p []byte) {
	if t.proto.Load() == unknownProto {
		t.proto.Store(sniffProto(p))
	}
	t.dirty.Store(true)

	silentSince := t.silentSince.Load()
	t.resetSilence()
	if now := t.silentSince.Load(); now-silentSince >= int64(t.s.config().Quiet) {
		t.activeSince.Store(now)
	}
}

// resetSilence restarts the connection's idle time. Incrementing seq invalidates a drain's earlier finding that the
// connection is idle.
func (t *tracker) resetSilence() {
	t.silentSince.Store(t.s.now())
	t.seq.Add(1)
}

// sniffProto guesses the protocol of a connection from its first bytes.
func sniffProto(p []byte) int32 {
	switch {
	case p[0] == 0x16: // a TLS handshake record
		return tlsProto
	case len(p) >= 3 && string(p[:3]) == "PRI": // RFC 9113, 3.4
		return http2Proto
	}
	return plainProto
}

// setReadDeadline sets the read deadline, and also the write deadline if both is true. While a drain suspends reading,
// which it does with a deadline of its own, the read deadline is only stored, and releaseHold applies it later.
func (t *tracker) setReadDeadline(d time.Time, both bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	// net/http clears the deadline several times for each request, although most servers never set one.
	staysUnlimited := d.IsZero() && t.readDeadline.IsZero()
	if staysUnlimited && !both {
		return nil
	}

	var err error
	switch held := t.hold != nil; {
	case both && !held:
		err = t.raw.SetDeadline(d)
	case both:
		err = t.raw.SetWriteDeadline(d)
	case !held:
		err = t.raw.SetReadDeadline(d)
	}
	if err == nil {
		t.readDeadline = d
	}
	return err
}

// freeze suspends reading from an idle connection until thaw, so that no request starts just before a restart. It takes
// effect only if the activity counter t.seq still equals seq. It interrupts the pending Read with a deadline in the
// past, and does not wait.
func (t *tracker) freeze(seq uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hold != nil {
		return
	}
	t.hold = &hold{seq: seq, release: make(chan struct{})}
	t.raw.SetReadDeadline(longAgo()) // fails only on a closed connection
}

// thaw lets the server read from the connection again, if a drain has suspended that with freeze.
func (t *tracker) thaw() {
	if h := t.currentHold(); h != nil {
		t.releaseHold(h)
	}
}

// releaseHold ends h, a drain's suspension of reading from the connection. It restores the server's read deadline and
// wakes the blocked reader, unless h was already released.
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

// currentHold returns a drain's request to suspend reading from this idle connection, whether pending or in effect, or
// nil.
func (t *tracker) currentHold() *hold {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hold
}

// parked reports whether the connection is frozen: a drain has blocked its reader, so that no new request can start.
func (t *tracker) parked() bool {
	h := t.currentHold()
	return h != nil && h.parked.Load()
}

// setState stores the state that an attached server has reported, and wakes a waiting drain.
func (t *tracker) setState(st http.ConnState) {
	if st == http.StateIdle {
		t.dirty.Store(false)
		t.silentSince.Store(t.s.now())
	}
	t.state.Store(int32(st))
	t.seq.Add(1)
	t.s.notify()
}

// tcpConn, unixConn and otherConn pass reads, read deadlines and Close through the connection's tracker.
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
func (c *unixConn) Write(p []byte) (int, error)       { return c.t.write(p) }
func (c *unixConn) Close() error                      { defer c.t.markClosed(); return c.UnixConn.Close() }
func (c *unixConn) SetDeadline(d time.Time) error     { return c.t.setReadDeadline(d, true) }
func (c *unixConn) SetReadDeadline(d time.Time) error { return c.t.setReadDeadline(d, false) }
func (c *unixConn) tracked() *tracker                 { return c.t }

type otherConn struct {
	net.Conn
	t *tracker
}

func (c *otherConn) Read(p []byte) (int, error)        { return c.t.read(p) }
func (c *otherConn) Write(p []byte) (int, error)       { return c.t.write(p) }
func (c *otherConn) Close() error                      { defer c.t.markClosed(); return c.Conn.Close() }
func (c *otherConn) SetDeadline(d time.Time) error     { return c.t.setReadDeadline(d, true) }
func (c *otherConn) SetReadDeadline(d time.Time) error { return c.t.setReadDeadline(d, false) }
func (c *otherConn) tracked() *tracker                 { return c.t }
