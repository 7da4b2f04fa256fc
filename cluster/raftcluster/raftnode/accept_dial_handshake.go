package raftnode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/mtls"
)

const (
	// handshakeTime is the time limit for a TLS handshake.
	handshakeTime = 5 * time.Second
	// maxHandshakes limits concurrent incoming handshakes. A further one aborts the oldest, so that silent connections
	// cannot keep a member out.
	maxHandshakes = 64
)

// A port manages a node's listener, and all its incoming and outgoing connections. It authenticates every peer with a
// member certificate.
type port struct {
	listener net.Listener
	identity *identity
	log      hclog.Logger
	// protocols maps ALPN names to connection handlers, which run in goroutines of tasks.
	protocols map[string]func(*conn)

	tasks  *tasks
	ctx    context.Context // cancelled by closeConns
	cancel context.CancelFunc

	accepting     context.Context // cancelled by stop, before ctx
	stopAccepting context.CancelFunc
	accepted      chan struct{} // closed when the accept loop exits; nil before start

	mu          sync.Mutex
	conns       map[net.Conn]struct{} // all open connections; nil after closeConns
	handshaking []net.Conn            // incoming connections in their handshake, oldest first
	refusal     refusals
}

// A conn is a connection to the member id.
type conn struct {
	*tls.Conn
	raw    net.Conn
	id     raft.ServerID
	once   sync.Once
	onDone func()
	chains [][]*x509.Certificate // of an outgoing connection, which crypto/tls does not verify itself
}

// ConnectionState returns the TLS state with the verified chains, so that the check of expiring certificates sees the CA.
func (c *conn) ConnectionState() tls.ConnectionState {
	s := c.Conn.ConnectionState()
	if c.chains != nil {
		s.VerifiedChains = c.chains
	}
	return s
}

// Close closes the connection without a TLS close_notify alert, which could block on a peer that does not read.
func (c *conn) Close() error {
	err := c.raw.Close()
	c.once.Do(c.onDone)
	return err
}

func newPort(l net.Listener, i *identity, log hclog.Logger) *port {
	mtls.WarnIfUntrusted(&tls.Config{Certificates: i.base.Certificates, RootCAs: i.base.RootCAs}, log.Warn)
	p := &port{
		listener:  l,
		identity:  i,
		log:       log,
		protocols: map[string]func(*conn){},
		tasks:     newTasks(),
		conns:     map[net.Conn]struct{}{},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.accepting, p.stopAccepting = context.WithCancel(p.ctx)
	return p
}

// start accepts connections in the background until stop is called.
func (p *port) start() {
	p.accepted = make(chan struct{})
	go func() {
		defer close(p.accepted)
		p.accept()
	}()
}

// accept starts a TLS handshake for each incoming connection, until stop is called or the listener is closed. It
// retries other errors with backoff.
func (p *port) accept() {
	const maxDelay = time.Second
	failures := 0
	for p.accepting.Err() == nil {
		c, err := p.listener.Accept()
		if err == nil {
			failures = 0
			p.startHandshake(c)
			continue
		}

		if p.accepting.Err() != nil {
			return
		}
		if errors.Is(err, net.ErrClosed) {
			p.log.Error("the listener was closed: other members cannot reach this one any more", "address", p.listener.Addr())
			return
		}

		p.log.Error("cannot accept a connection; trying again", "address", p.listener.Addr(), "error", err)
		select {
		case <-time.After(backoff.Delay(failures, 5*time.Millisecond, maxDelay)):
		case <-p.accepting.Done():
		}
		failures++
	}
}

// startHandshake begins the TLS handshake of c in the background, or closes c if the port is closed.
func (p *port) startHandshake(c net.Conn) {
	if !p.admitHandshake(c) {
		c.Close()
		return
	}

	started := p.tasks.run(func() { p.handshake(c) })
	if !started { // the port has been closed meanwhile
		p.endHandshake(c)
		p.forget(c)
		c.Close()
	}
}

// admitHandshake registers c as a connection with a pending handshake, or returns false if the port is closed. If too
// many handshakes are pending, it aborts the oldest, so that idle clients cannot lock members out.
func (p *port) admitHandshake(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil { // the port is closed
		return false
	}
	p.conns[c] = struct{}{}
	if len(p.handshaking) >= maxHandshakes {
		p.handshaking[0].Close() // makes the oldest handshake fail
		p.handshaking = p.handshaking[1:]
	}
	p.handshaking = append(p.handshaking, c)
	return true
}

// handshake authenticates an incoming connection, and passes it to the handler of the negotiated protocol.
func (p *port) handshake(raw net.Conn) {
	ctx, cancel := context.WithTimeout(p.ctx, handshakeTime)
	defer cancel()
	t := tls.Server(raw, p.identity.server(slices.Collect(maps.Keys(p.protocols))))
	err := t.HandshakeContext(ctx)
	p.endHandshake(raw)
	if err != nil {
		p.forget(raw)
		raw.Close()
		if p.ctx.Err() == nil {
			p.logRefusal(raw, err)
		}
		return
	}
	state := t.ConnectionState()
	id, _ := CertificateID(state.PeerCertificates[0]) // the handshake has validated the certificate
	p.protocols[state.NegotiatedProtocol](p.newConn(t, raw, id))
}

// newConn wraps an authenticated connection, so that closing it removes it from p.conns.
func (p *port) newConn(t *tls.Conn, raw net.Conn, id raft.ServerID) *conn {
	return &conn{Conn: t, raw: raw, id: id, onDone: func() { p.forget(raw) }}
}

// dial opens a TLS connection to addr for the given protocol. The peer must authenticate as one of the members in want.
func (p *port) dial(ctx context.Context, addr raft.ServerAddress, want []raft.ServerID, protocol string) (*conn, error) {
	// Closing the port aborts the dial.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(p.ctx, cancel)
	defer stop()

	fail := func(err error) (*conn, error) {
		if p.ctx.Err() != nil {
			err = net.ErrClosed
		}
		return nil, fmt.Errorf("raftnode: dial %q at %s for %s: %w", want, addr, protocol, err)
	}
	if len(want) == 0 {
		return fail(fmt.Errorf("no cluster member has this address: %w", errNotMember))
	}

	var dialer net.Dialer
	raw, err := dialer.DialContext(ctx, "tcp", string(addr))
	if err != nil {
		return fail(err)
	}
	if !p.track(raw) {
		raw.Close()
		return fail(net.ErrClosed)
	}

	var chains [][]*x509.Certificate
	tlsConn := tls.Client(raw, p.identity.client(protocol, want, &chains))
	if err := tlsConn.HandshakeContext(ctx); err != nil {
		p.forget(raw)
		raw.Close()
		if errors.Is(err, errNotMember) {
			p.logRefusal(raw, err)
		}
		return fail(err)
	}

	id, _ := CertificateID(tlsConn.ConnectionState().PeerCertificates[0]) // the handshake has validated the certificate
	c := p.newConn(tlsConn, raw, id)
	c.chains = chains
	return c, nil
}

// track adds c to the connections that closeConns will close. It returns false if closeConns has already run.
func (p *port) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		return false
	}
	p.conns[c] = struct{}{}
	return true
}

// endHandshake removes c from the list of handshakes in progress.
func (p *port) endHandshake(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handshaking = slices.DeleteFunc(p.handshaking, func(h net.Conn) bool { return h == c })
}

// forget removes c from the connections that closeConns will close.
func (p *port) forget(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}

// stop ends the accept loop, and waits for it. A listener that supports deadlines stays open, so new connections wait
// in the kernel's queue for the next node or process. Any other listener is closed.
func (p *port) stop(ctx context.Context) error {
	p.stopAccepting()
	if p.accepted == nil {
		return nil // the accept loop was never started
	}

	// Interrupt the pending Accept, with a deadline in the past or else by closing the listener.
	l, hasDeadline := p.listener.(interface{ SetDeadline(time.Time) error })
	if !hasDeadline {
		return p.interruptAccept(ctx, p.listener.Close)
	}
	expire := func() error { return l.SetDeadline(time.Unix(1, 0)) }
	if err := p.interruptAccept(ctx, expire); err != nil {
		return err
	}
	l.SetDeadline(time.Time{}) // clears the deadline for the next user; fails only on a closed listener
	return nil
}

// interruptAccept calls interrupt to end the pending Accept, and waits until the accept loop has exited. A listener
// that is already closed is no error.
func (p *port) interruptAccept(ctx context.Context, interrupt func() error) error {
	if err := interrupt(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	select {
	case <-p.accepted:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// closeConns closes all connections, and aborts current and future dials.
func (p *port) closeConns() {
	p.cancel()
	p.mu.Lock()
	conns := p.conns
	p.conns = nil
	p.mu.Unlock()
	for c := range conns {
		c.Close()
	}
}

// logRefusal logs why a connection was rejected. An unacceptable certificate is a warning, rate-limited so that
// outsiders cannot flood the log. Other handshake failures are logged at the debug level.
func (p *port) logRefusal(c net.Conn, err error) {
	var unverified *tls.CertificateVerificationError
	if !errors.Is(err, errNotMember) && !errors.As(err, &unverified) {
		p.log.Debug("handshake failed", "remote", c.RemoteAddr(), "error", err)
		return
	}
	p.mu.Lock()
	log, suppressed := p.refusal.allow(time.Now())
	p.mu.Unlock()
	if log {
		p.log.Warn("connection refused", "remote", c.RemoteAddr(), "error", err, "not-logged-before", suppressed)
	}
}

// refusals rate-limits warnings to one per second, with bursts of refusalBurst, and counts the suppressed ones.
type refusals struct {
	used       float64 // consumed part of the burst, as of last
	last       time.Time
	suppressed int
}

const refusalBurst = 20

// allow reports whether a warning may be logged at t and, if so, how many were suppressed since the last one. It
// permits a burst of refusalBurst warnings, and then one per second.
func (r *refusals) allow(t time.Time) (log bool, suppressed int) {
	r.used = max(0, r.used-t.Sub(r.last).Seconds())
	r.last = t
	if r.used+1 > refusalBurst {
		r.suppressed++
		return false, 0
	}

	r.used++
	suppressed = r.suppressed
	r.suppressed = 0
	return true, suppressed
}
