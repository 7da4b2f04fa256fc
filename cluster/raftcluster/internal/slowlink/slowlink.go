// Package slowlink fits the time limit of a raft call to its size.
//
// Raft's transport gives every call the same limit, and no value suits all of them. While a leader waits for the target
// of a leadership transfer, it accepts no entries, so the limit must be short. But one call may also carry 64 entries
// of any size, and raft repeats the same batch after a timeout, so a member behind a slow link would never catch up.
//
// A transport with a short limit therefore dials through this package, which extends the limit of large calls.
package slowlink

import (
	"context"
	"net"
	"sync"
	"time"
)

const (
	// Each piece of a call earns pieceTime. This is the rate that raft, with its usual limit of ten seconds, demands of
	// snapshots: about 200 kbit/s.
	pieceSize = 64 << 10
	pieceTime = 2500 * time.Millisecond

	// maxSilence limits the time that a call can save up, in case its member is gone. After the last write, it has to
	// cover all buffers on the way, and the member's own work.
	maxSilence = time.Minute

	// installSnapshot is the first byte of a call that carries a snapshot. Every version of raft has the same value.
	installSnapshot = 2
)

// Extend returns conn, which raft's transport has dialed, with a deadline that grows as a call is sent. Once stopping
// is done, a call gets only the transport's own limit, because raft's shutdown waits for it.
func Extend(stopping context.Context, conn net.Conn, limit time.Duration) net.Conn {
	c := &extendedConn{Conn: conn, stopping: stopping}
	c.forget = context.AfterFunc(stopping, func() { c.shorten(time.Now().Add(limit)) })
	return c
}

// An extendedConn is an outgoing connection of raft's transport, which calls SetDeadline before each call.
type extendedConn struct {
	net.Conn
	stopping context.Context
	forget   func() bool // ends the wait for stopping

	mu       sync.Mutex
	deadline time.Time // of the current call; zero if it is not extended
	begun    bool      // a part of the current call has been written
}

// SetDeadline begins a call.
func (c *extendedConn) SetDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = deadline
	c.begun = false
	return c.Conn.SetDeadline(deadline)
}

// SetWriteDeadline begins a call in raft's pipeline. That is not extended, since raft repeats it as an ordinary call.
func (c *extendedConn) SetWriteDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = time.Time{}
	return c.Conn.SetWriteDeadline(deadline)
}

// Write sends p in pieces, and extends the deadline before each.
func (c *extendedConn) Write(p []byte) (int, error) {
	written := 0
	for written < len(p) {
		piece := p[written:min(written+pieceSize, len(p))]
		if err := c.extendFor(piece); err != nil {
			return written, err
		}

		n, err := c.Conn.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// extendFor adds the time that piece earns to the deadline.
func (c *extendedConn) extendFor(piece []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.deadline.IsZero() || c.stopping.Err() != nil {
		return nil
	}

	earned := pieceTime * time.Duration(len(piece)) / pieceSize
	if !c.begun && piece[0] == installSnapshot {
		earned = maxSilence // the member replies only after it has restored the snapshot, however small that is
	}
	c.begun = true

	extended := earlier(c.deadline.Add(earned), time.Now().Add(maxSilence))
	if !extended.After(c.deadline) { // raft has already allowed more, as for a large snapshot
		return nil
	}
	c.deadline = extended
	return c.Conn.SetDeadline(extended)
}

// shorten ends the current call at deadline, unless it ends earlier anyway.
func (c *extendedConn) shorten(deadline time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.deadline.After(deadline) {
		c.deadline = deadline
		_ = c.Conn.SetDeadline(deadline) // fails only if the connection is closed
	}
}

// Close closes the connection.
func (c *extendedConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
