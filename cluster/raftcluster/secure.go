package raftcluster

import (
	"crypto/tls"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/mtls"
)

// ListenTLS is ListenTCP with mutual TLS: it lets in only those who have a certificate of
// the members' authority. That authority must sign for nobody else.
//
// c.RootCAs is that authority, for clients too unless there are ClientCAs. c.Certificates is
// the certificate of this member. It must be valid for servers and for clients, and name
// the host of this member's address in raft, or c.ServerName. c.ClientAuth is ignored, also in
// the result of c.GetConfigForClient. The error wraps fs.ErrInvalid if the authority or the certificate is missing.
//
// Members with and without TLS do not understand each other.
func ListenTLS(bind string, advertise net.Addr, c *tls.Config) (toRaft, toMembers raft.StreamLayer, err error) {
	if c, err = mtls.Config(c); err != nil {
		return nil, nil, fmt.Errorf("raftcluster: listen on %s: %w", bind, err)
	}
	t, err := listen(bind, advertise)
	if err != nil {
		return nil, nil, err
	}
	t.Listener = tls.NewListener(t.Listener, c)
	toRaft, toMembers = Share(secure{t, c})
	return toRaft, toMembers, nil
}

// secure is TLS over TCP.
type secure struct {
	tcp
	config *tls.Config
}

func (s secure) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", string(addr), s.config)
}

// An exposure records that the members' port lets strangers in, for cluster.Member.OpenPort.
// Of the port of ListenTCP that is known at once. Of a host's own layer it is learned from
// the connections that it accepts.
type exposure struct{ addr atomic.Pointer[string] }

// openPort returns the address of the port, or "" if it is not known to be open. e may be nil.
func (e *exposure) openPort() string {
	if e == nil || e.addr.Load() == nil {
		return ""
	}
	return *e.addr.Load()
}

// openAt records that anybody is let in at addr, unless only this machine reaches that.
func (e *exposure) openAt(addr net.Addr) {
	if a, ok := addr.(*net.TCPAddr); ok && !a.IP.IsLoopback() {
		text := a.String()
		e.addr.CompareAndSwap(nil, &text)
	}
}

// accepted judges a connection of l from which something was read, so that its handshake is
// over. Of a type that it does not know it assumes the best.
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
	// Any other address of a layer may be that of a proxy, which it only advertises.
	if a, ok := l.Addr().(*net.TCPAddr); ok && a.IP.IsUnspecified() {
		e.openAt(a)
	}
	e.openAt(c.LocalAddr())
}
