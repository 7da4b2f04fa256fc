package raftnode

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// idleCalls is the maximum number of idle connections to one member.
	idleCalls = 4
	// idleTime is how long the caller keeps an idle connection. The accepting side keeps it longer.
	idleTime = time.Minute
	// frameTime is how long a frame may take once its first byte has come, and
	// how long a reply may wait for a caller that does not read.
	frameTime = 10 * time.Second
)

// Kinds of call.
const (
	kindAsk     = 1 // raftcluster.Member.Answer
	kindApply   = 2 // an application command, for the leader
	kindMembers = 3 // a membership change, for the leader
)

// Statuses of a reply.
const (
	replyDone      = 1 // the body is the result
	replyFailed    = 2 // the call failed permanently; the body is the error text
	replyNotLeader = 3 // nothing was done: ask the leader
	replyUnknown   = 4 // the call may have taken effect, or may still do so; the body is the reason
)

// A reply is the answer to one call.
type reply struct {
	status byte
	body   []byte
}

func failed(err error) reply { return reply{replyFailed, []byte(err.Error())} }

// A caller sends calls to other members, and pools the idle connections.
type caller struct {
	port *port

	mu     sync.Mutex
	idle   map[raft.ServerID][]*callConn
	closed bool
}

// A callConn is a connection for calls.
type callConn struct {
	*conn
	r         *bufio.Reader
	addr      raft.ServerAddress
	taken     bool          // getConn has taken it from the pool; guarded by caller.mu
	watchDone chan struct{} // closed when caller.watch returns
	alive     bool          // watch found it still open; valid once watchDone is closed
}

func newCaller(p *port) *caller { return &caller{port: p, idle: map[raft.ServerID][]*callConn{}} }

// call sends one request to the member to, on a connection that it uses exclusively, and returns the reply. After a
// *dialError the request was not sent. After any other error it may have taken effect.
func (c *caller) call(ctx context.Context, to raft.Server, kind byte, body []byte) (reply, error) {
	conn, err := c.getConn(ctx, to)
	if err != nil {
		return reply{}, &dialError{err}
	}

	// When ctx ends, an expired deadline interrupts the request.
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	answer, err := conn.ask(kind, body)
	interrupted := !stop()
	if err != nil {
		conn.Close()
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return reply{}, fmt.Errorf("raftnode: call %s at %s: %w", to.ID, to.Address, err)
	}

	if interrupted {
		conn.Close() // the reply is complete, but the connection cannot be reused with that deadline
	} else {
		c.keep(conn)
	}
	return answer, nil
}

// A dialError reports that a call failed before its request was sent.
type dialError struct{ error }

func (e *dialError) Unwrap() error { return e.error }

// ask writes one request and reads its reply.
func (l *callConn) ask(kind byte, body []byte) (reply, error) {
	if err := writeFrame(l, kind, body); err != nil {
		return reply{}, err
	}
	status, body, err := readFrame(l.r)
	return reply{status, body}, err
}

// getConn returns a pooled connection to the member if one is still open, and otherwise dials a new one.
func (c *caller) getConn(ctx context.Context, to raft.Server) (*callConn, error) {
	for {
		pooled := c.takeIdle(to.ID)
		if pooled == nil {
			break
		}
		pooled.endWatch()
		if pooled.reusableFor(to.Address) && pooled.SetReadDeadline(time.Time{}) == nil {
			return pooled, nil
		}
		pooled.Close()
	}

	conn, err := c.port.dial(ctx, to.Address, []raft.ServerID{to.ID}, protoCall)
	if err != nil {
		return nil, err
	}
	return &callConn{conn: conn, r: bufio.NewReader(conn), addr: to.Address}, nil
}

// endWatch stops the goroutine that reads from the idle connection to notice if the peer closes it. It interrupts that
// read with an expired deadline, which the caller must clear, and waits until the goroutine has set c.alive.
func (c *callConn) endWatch() {
	c.SetReadDeadline(time.Unix(1, 0))
	<-c.watchDone
}

// reusableFor reports, after endWatch, whether c is still open, has no unread input, and leads to addr.
func (c *callConn) reusableFor(addr raft.ServerAddress) bool {
	return c.alive && !hasPendingInput(c.raw) && c.addr == addr
}

// takeIdle removes the newest idle connection to the member id from the pool. It returns nil if there is none.
func (c *caller) takeIdle(id raft.ServerID) *callConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.idle[id]
	if len(idle) == 0 {
		return nil
	}

	newest := idle[len(idle)-1]
	c.idle[id] = idle[:len(idle)-1]
	newest.taken = true
	return newest
}

// keep returns conn to the pool, and starts a goroutine that drops conn if the peer closes it. Without that goroutine,
// a member's restart would fail the next call, with an unknown outcome.
func (c *caller) keep(conn *callConn) {
	conn.resetForIdle()
	if !c.addIdle(conn) {
		c.drop(conn)
		conn.Close()
		return
	}

	started := c.port.tasks.run(func() { c.watch(conn) })
	if !started { // the node is closing
		c.drop(conn)
		conn.Close()
		close(conn.watchDone) // a call may have taken conn already, and be waiting for the goroutine
	}
}

// resetForIdle resets the fields through which the watching goroutine and the next user of c coordinate. It also limits
// how long c stays idle.
func (c *callConn) resetForIdle() {
	c.watchDone = make(chan struct{})
	c.taken = false
	c.alive = false
	c.SetReadDeadline(time.Now().Add(idleTime))
}

// addIdle adds conn to the pool. It returns false if the pool is closed or full.
func (c *caller) addIdle(conn *callConn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || len(c.idle[conn.id]) >= idleCalls {
		return false
	}
	c.idle[conn.id] = append(c.idle[conn.id], conn)
	return true
}

// watch blocks until the idle connection l is taken from the pool, times out, or is closed by the peer. It closes l
// unless it was taken.
func (c *caller) watch(l *callConn) {
	defer close(l.watchDone)
	_, err := l.r.Peek(1)
	var timeout net.Error
	timedOut := errors.As(err, &timeout) && timeout.Timeout()
	if c.drop(l) {
		// getConn interrupts the Peek with an expired deadline, so a timeout means that l is still open.
		l.alive = timedOut
		return
	}
	l.Close()
}

// drop removes l from the pool, and reports whether getConn had already taken it.
func (c *caller) drop(l *callConn) (taken bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle[l.id] = slices.DeleteFunc(c.idle[l.id], func(other *callConn) bool { return other == l })
	return l.taken
}

// close closes the idle connections, and stops pooling.
func (c *caller) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, idle := range c.idle {
		for _, l := range idle {
			l.raw.Close()
		}
	}
}
