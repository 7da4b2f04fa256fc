package raftcluster

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// greeting is what a connection between members begins with. Raft's own begin with the
// kind of a request, a small number (rpcAppendEntries and its kin of raft 1.7.3), so one
// port has room for both. A browser cannot say it, whatever page it shows.
const greeting = "LLp\x01"

// ListenTCP opens raft's port and splits it as Share does. It has the arguments of
// raft.NewTCPTransport: where to listen, and the address at which the others find this
// member, if that is another one.
//
// The port asks nobody who they are. Whoever reaches it can write raft's log, read and write
// the record, and download the staged archive. So "upgrade check" warns unless bind is a
// loopback address. Prefer [ListenTLS].
func ListenTCP(bind string, advertise net.Addr) (toRaft, toMembers raft.StreamLayer, err error) {
	t, err := listen(bind, advertise)
	if err != nil {
		return nil, nil, err
	}
	toRaft, toMembers = Share(t)
	return toRaft, toMembers, nil
}

func listen(bind string, advertise net.Addr) (tcp, error) {
	l, err := net.Listen("tcp", bind)
	if err != nil {
		return tcp{}, fmt.Errorf("raftcluster: %w", err)
	}
	t := tcp{l, advertise}
	if a, ok := t.Addr().(*net.TCPAddr); !ok || a.IP == nil || a.IP.IsUnspecified() {
		l.Close()
		return tcp{}, fmt.Errorf("raftcluster: other members cannot dial %v: advertise an address of this host: %w", t.Addr(), fs.ErrInvalid)
	}
	return t, nil
}

// tcp is plain TCP, as raft has it: its own raft.TCPStreamLayer cannot be made elsewhere.
type tcp struct {
	net.Listener
	advertise net.Addr
}

func (t tcp) Addr() net.Addr {
	if t.advertise != nil {
		return t.advertise
	}
	return t.Listener.Addr()
}

func (tcp) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(addr), timeout)
}

// Share makes two layers of l, which may speak TLS: one for raft.NewNetworkTransport, and
// one for JoinConfig.Members. So members ask each other on the port that raft has
// already, at the addresses that raft knows, and l decides who may connect. If the layer
// for raft is closed, as when raft ends, both are closed.
func Share(l raft.StreamLayer) (toRaft, toMembers raft.StreamLayer) {
	s := &shared{StreamLayer: l, calls: make(chan net.Conn), closed: make(chan struct{})}
	if t, plain := l.(tcp); plain {
		s.exposure.openAt(t.Listener.Addr())
	}
	return s, members{s}
}

type shared struct {
	raft.StreamLayer
	calls  chan net.Conn // of members, on their way to who answers them
	once   sync.Once
	closed chan struct{}

	exposure exposure
}

// Accept returns a connection whose first byte decides whose it is. Whoever accepts it
// reads that, so nobody waits for a client that says nothing but raft, as ever.
func (s *shared) Accept() (net.Conn, error) {
	c, err := s.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &sniffingConn{Conn: c, port: s}, nil
}

func (s *shared) Close() error {
	s.once.Do(func() { close(s.closed) })
	return s.StreamLayer.Close()
}

// An sniffingConn is a connection as raft sees it. One that is a member's ends at once for
// raft, and goes on elsewhere.
type sniffingConn struct {
	net.Conn
	port     *shared
	sniffed  bool // read by raft's one reader alone
	diverted atomic.Bool
}

func (c *sniffingConn) Read(p []byte) (int, error) {
	if c.diverted.Load() {
		return 0, io.EOF
	}
	n, err := c.Conn.Read(p)
	if c.sniffed || n == 0 {
		return n, err
	}
	c.sniffed = true
	c.port.exposure.accepted(c.port, c.Conn)
	if p[0] != greeting[0] {
		return n, err
	}
	c.diverted.Store(true)
	c.port.pass(&replayConn{Conn: c.Conn, first: bytes.Clone(p[:n])})
	return 0, io.EOF
}

func (c *sniffingConn) Close() error {
	if c.diverted.Load() {
		return nil
	}
	return c.Conn.Close()
}

// passTimeout is how long a member waits for this one to answer members at all: it does so
// from Join on.
const passTimeout = 5 * time.Second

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

// A replayConn is a connection of which somebody has read the first bytes.
type replayConn struct {
	net.Conn
	first []byte
}

func (c *replayConn) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}

// members is the side of a shared port that is the members'.
type members struct{ s *shared }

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
	return m.s.Dial(addr, timeout)
}

// A greeted is a connection that has to begin with the greeting.
type greeted struct {
	net.Conn
	port greeter
	done bool
}

func (c *greeted) Read(p []byte) (int, error) {
	if !c.done {
		var prefix [len(greeting)]byte
		if _, err := io.ReadFull(c.Conn, prefix[:]); err != nil || string(prefix[:]) != greeting {
			return 0, io.EOF // who is no member is not even told so
		}
		c.done = true
		c.port.exposure.accepted(c.port, c.Conn)
	}
	return c.Conn.Read(p)
}

// A greeter accepts connections of members.
type greeter struct {
	net.Listener
	exposure *exposure
}

func (g greeter) Accept() (net.Conn, error) {
	c, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &greeted{Conn: c, port: g}, nil
}
