package raftcluster

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/internal/slowlink"
)

// greeting begins every connection for requests between members. Raft's own connections begin with a small RPC type
// number (rpcAppendEntries and others in raft 1.7.3), so both can share a port. No web page can make a browser send the
// greeting.
const greeting = "LLp\x01"

// Share multiplexes l into two layers: toRaft for raft.NewNetworkTransport, and toMembers for [JoinConfig.Members].
// Requests between members then use raft's existing port and addresses, and l, which may use TLS, controls who can
// connect. Closing toRaft, as raft does at shutdown, closes both.
//
// A transport that you build yourself, also on [ListenTCP] or [ListenTLS], needs what [NewTransport] provides:
//
//   - Set MaxRPCsInFlight to 1. A leader that steps down, as one does in every upgrade, can block on raft's pipeline,
//     and its Shutdown then never returns.
//   - Set a timeout of two to three seconds instead of the usual ten. If the target of a leadership transfer freezes,
//     raft accepts no entries for that long. toRaft extends the timeout of large calls, so slow links need no more.
//   - Set raft.Config.PreVoteDisabled while any member runs raft 1.6 or older, or can roll back to it. Such members
//     appear to reject pre-votes, so with one member down no leader would be elected.
//   - With TLS, Dial must return a *tls.Conn, or a connection with the same ConnectionState method, and should not
//     resume sessions. The check of expiring certificates reads them from new connections.
func Share(l raft.StreamLayer) (toRaft, toMembers raft.StreamLayer) {
	s := &shared{StreamLayer: l, calls: make(chan net.Conn), closed: make(chan struct{})}
	s.stopping, s.stop = context.WithCancel(context.Background())
	if t, plain := l.(tcp); plain {
		s.exposure.openAt(t.Listener.Addr())
	}
	return s, members{s}
}

// shared is raft's side of a port that Share has split.
type shared struct {
	raft.StreamLayer
	calls  chan net.Conn // connections diverted from raft to members.Accept
	once   sync.Once
	closed chan struct{}

	stopping context.Context // done once raft shuts down, which is before it closes the port
	stop     context.CancelFunc

	exposure exposure
}

// Dial connects raft to another member.
func (s *shared) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.StreamLayer.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	return slowlink.Extend(s.stopping, conn, timeout), nil
}

// stopWith ends s.stopping when r begins to shut down.
func (s *shared) stopWith(r *raft.Raft) {
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if state, ok := o.Data.(raft.RaftState); ok && state == raft.Shutdown {
			s.stop()
		}
		return false
	}))
}

// Accept returns the next connection on the port that raft shares with this library. Only its first Read decides which
// of the two gets it, so a silent client cannot block the accept loop.
func (s *shared) Accept() (net.Conn, error) {
	c, err := s.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &sniffingConn{Conn: c, port: s}, nil
}

func (s *shared) Close() error {
	s.stop()
	s.once.Do(func() { close(s.closed) })
	return s.StreamLayer.Close()
}

// A sniffingConn is an accepted connection as raft sees it. If it begins with the first byte of the greeting, it is
// diverted to the members' layer, and raft reads EOF.
type sniffingConn struct {
	net.Conn
	port     *shared
	sniffed  bool // used only by raft's single reader
	diverted atomic.Bool
}

// Read reads for raft, on a port that raft shares with this library. If the first byte identifies one of the library's
// connections, Read diverts it to the library's listener, and raft sees io.EOF.
func (c *sniffingConn) Read(p []byte) (int, error) {
	if c.diverted.Load() {
		return 0, io.EOF
	}
	n, err := c.Conn.Read(p)
	if c.sniffed || n == 0 {
		return n, err
	}
	c.sniffed = true
	// Note whether the port lacks authentication, for a warning before upgrades.
	c.port.exposure.accepted(c.port, c.Conn)
	if p[0] != greeting[0] {
		return n, err
	}
	c.diverted.Store(true)
	c.port.pass(&replayConn{Conn: c.Conn, first: bytes.Clone(p[:n])})
	return 0, io.EOF
}

// Close closes the connection for raft, unless it was diverted to this library's listener, which then owns it.
func (c *sniffingConn) Close() error {
	if c.diverted.Load() {
		return nil
	}
	return c.Conn.Close()
}

// passTimeout is how long a diverted connection waits to be accepted. Accepting begins only with Join.
const passTimeout = 5 * time.Second

// pass hands c, which arrived on raft's port but is meant for this library, to the library's listener. It closes c if
// the port closes or passTimeout expires first.
func (s *shared) pass(c net.Conn) {
	t := time.NewTimer(passTimeout)
	defer t.Stop()
	select {
	case s.calls <- c:
	case <-s.closed:
		c.Close()
	case <-t.C:
		c.Close()
	}
}

// A replayConn is a connection that first returns the bytes that were already read from it.
type replayConn struct {
	net.Conn
	first []byte
}

// Read first returns the bytes that were consumed to identify the protocol, and then reads from the connection.
func (c *replayConn) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}

// members is the side of a shared port that carries requests between members.
type members struct{ s *shared }

// Accept returns the next connection on raft's port that carries this library's requests instead of raft's.
func (m members) Accept() (net.Conn, error) {
	select {
	case c := <-m.s.calls:
		return c, nil
	case <-m.s.closed:
		return nil, net.ErrClosed
	}
}

func (m members) Close() error   { return nil } // raft closes the port
func (m members) Addr() net.Addr { return m.s.Addr() }

func (m members) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return m.s.StreamLayer.Dial(addr, timeout)
}

// A greeted is a connection that has to begin with the greeting.
type greeted struct {
	net.Conn
	port greeter
	done bool
}

// Read first consumes the greeting, the fixed prefix with which members begin a connection, and returns io.EOF if that
// is wrong.
func (c *greeted) Read(p []byte) (int, error) {
	if !c.done {
		var prefix [len(greeting)]byte
		if _, err := io.ReadFull(c.Conn, prefix[:]); err != nil || string(prefix[:]) != greeting {
			return 0, io.EOF // a client that is not a member gets no response
		}
		c.done = true
		// Note whether the port lacks authentication, for a warning before upgrades.
		c.port.exposure.accepted(c.port, c.Conn)
	}
	return c.Conn.Read(p)
}

// A greeter is a listener whose connections must begin with the greeting.
type greeter struct {
	net.Listener
	exposure *exposure
}

// Accept returns the next connection, wrapped so that its first Read requires the fixed prefix that members send.
func (g greeter) Accept() (net.Conn, error) {
	c, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &greeted{Conn: c, port: g}, nil
}
