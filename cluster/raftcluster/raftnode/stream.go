package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/internal/slowlink"
)

// A queue is a net.Listener of connections that were accepted elsewhere.
type queue struct {
	addr  net.Addr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// newQueue returns a net.Listener for connections that were accepted elsewhere and are passed to push.
func newQueue(addr net.Addr) *queue {
	return &queue{addr: addr, conns: make(chan net.Conn), done: make(chan struct{})}
}

// push hands c to Accept, or closes c if the queue is closed.
func (q *queue) push(c net.Conn) {
	select {
	case q.conns <- c:
	case <-q.done:
		c.Close()
	}
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error {
	q.once.Do(func() { close(q.done) })
	return nil
}

func (q *queue) Addr() net.Addr { return q.addr }

// An address is the advertised host:port as a net.Addr. The host may be a DNS name.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// A stream implements raft.StreamLayer on the node's port.
type stream struct {
	*queue
	node *Node
}

// take hands an incoming connection to raft's transport, which can read from it as long as the peer is a member. The
// connection counts as a running task until it is closed, so that Node.Close can wait for it.
func (s *stream) take(c *conn) {
	if !s.node.port.tasks.begin() {
		c.Close()
		return
	}
	forget := c.onDone
	c.onDone = func() {
		forget()
		s.node.port.tasks.end()
	}
	s.push(raftConn{c, s.node.membershipCheck(c.id), s.node.port})
}

// removedLeaderGrace is how long a removed leader may keep sending to its followers, which must learn of the removal.
const removedLeaderGrace = 5 * time.Second

// membershipCheck returns a function that fails once id is no longer a member, which ends its raft connection. A
// removed leader passes for another removedLeaderGrace, because its followers must still learn of the removal. The
// function is not safe for concurrent use.
func (n *Node) membershipCheck(id raft.ServerID) func() error {
	var removed time.Time
	return func() error {
		err := n.authorise(id)
		if err == nil {
			removed = time.Time{}
			return nil
		}
		if removed.IsZero() {
			removed = time.Now()
		}
		if _, leader := n.raft.LeaderWithID(); leader == id && time.Since(removed) < removedLeaderGrace {
			return nil
		}
		return err
	}
}

// A raftConn is an incoming raft connection that reports EOF if its peer has been removed from the cluster. It also
// reports a local close as EOF, because raft's transport would log an error for each connection at every shutdown.
type raftConn struct {
	*conn
	checkMember func() error
	port        *port
}

// Read returns io.EOF once the peer has been removed from the cluster. It also reports a local close as io.EOF, which
// raft does not log as an error.
func (q raftConn) Read(p []byte) (int, error) {
	n, err := q.conn.Read(p)
	if errors.Is(err, net.ErrClosed) {
		err = io.EOF
	}
	if n > 0 {
		if refusal := q.checkMember(); refusal != nil {
			q.port.logRefusal(q.conn, refusal)
			return 0, io.EOF
		}
	}
	return n, err
}

// Dial implements raft.StreamLayer. Raft passes only an address, so the peer must authenticate as a member that has
// this address in the configuration.
func (s *stream) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), timeout, fmt.Errorf("no connection within %v: %w", timeout, context.DeadlineExceeded))
	defer cancel()
	select {
	case <-s.node.opened: // the configuration is not available earlier
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	c, err := s.node.port.dial(ctx, addr, s.node.membersAt(addr), protoRaft)
	if err != nil {
		return nil, err
	}
	return slowlink.Extend(s.node.port.ctx, c, timeout), nil
}
