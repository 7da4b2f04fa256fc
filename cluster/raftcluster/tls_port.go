package raftcluster

import (
	"crypto/tls"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/mtls"
)

// ListenTLS is like [ListenTCP], but uses mutual TLS. It admits any client with a certificate from the members' CA, so
// use that CA for nothing else.
//
// c.RootCAs is that CA, and also verifies clients unless c.ClientCAs is set. c.Certificates holds this member's
// certificate. It must allow server and client authentication, and name the host of this member's raft address, or
// c.ServerName. c.ClientAuth is ignored, also in the result of c.GetConfigForClient. The error wraps fs.ErrInvalid if
// the CA or the certificate is missing.
//
// If c comes from raftnode.LoadTLS, renewed files take effect once [Join] has been called.
//
// Members with and without TLS cannot communicate.
func ListenTLS(bind string, advertise net.Addr, c *tls.Config) (toRaft, toMembers raft.StreamLayer, err error) {
	config, err := mtls.Config(c)
	if err != nil {
		return nil, nil, fmt.Errorf("raftcluster: listen on %s: %w", bind, err)
	}
	t, err := listen(bind, advertise)
	if err != nil {
		return nil, nil, err
	}

	source := certfile.SourceOf(c.Clone())
	t.Listener = mtls.NewListener(t.Listener, config, source)
	toRaft, toMembers = Share(secure{tcp: t, config: config, source: source})
	return toRaft, toMembers, nil
}

// secure is TLS over TCP.
type secure struct {
	tcp
	config *tls.Config
	source *certfile.Source
}

func (s secure) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", string(addr), s.source.Apply(s.config))
}

// An exposure records that the members' port accepts unauthenticated connections, for cluster.Member.OpenPort. For
// ListenTCP that is known from the start. For an application's own layer it is inferred from accepted connections.
type exposure struct{ addr atomic.Pointer[string] }

// openPort returns the address of the members' port if it is known to accept unauthenticated connections, and otherwise
// "". A pre-upgrade check warns about such a port. e may be nil.
func (e *exposure) openPort() string {
	if e == nil || e.addr.Load() == nil {
		return ""
	}
	return *e.addr.Load()
}

// openAt records that addr accepts unauthenticated connections, so that a pre-upgrade check can warn about it. It
// ignores loopback addresses.
func (e *exposure) openAt(addr net.Addr) {
	if a, ok := addr.(*net.TCPAddr); ok && !a.IP.IsLoopback() {
		text := a.String()
		e.addr.CompareAndSwap(nil, &text)
	}
}

// accepted infers from the incoming connection c whether the port of l lacks authentication, which a pre-upgrade check
// warns about. That is so if c is plain TCP, or TLS without a client certificate. Other connection types are assumed to
// be secure. Call it after the first read, when the handshake is complete.
func (e *exposure) accepted(l net.Listener, c net.Conn) {
	if b, ok := c.(*replayConn); ok {
		c = b.Conn
	}
	switch c := c.(type) {
	case *net.TCPConn:
	case *tls.Conn:
		if len(c.ConnectionState().PeerCertificates) > 0 {
			return
		}
	default:
		return
	}
	// Use the layer's address only if it is a wildcard. Any other may be the advertised address of a proxy.
	if a, ok := l.Addr().(*net.TCPAddr); ok && a.IP.IsUnspecified() {
		e.openAt(a)
	}
	e.openAt(c.LocalAddr())
}
