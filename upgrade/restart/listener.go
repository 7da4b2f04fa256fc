package restart

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/sched"
)

// acceptor is what a gate needs of the listeners of package net.
type acceptor interface {
	net.Listener
	SetDeadline(time.Time) error
}

// A gate is a listener that can pause: Accept blocks, nothing leaves the
// kernel's queue, and whoever connects meanwhile waits there. The server's
// accept loop notices nothing, neither an error nor an end.
//
// A past deadline makes a blocked Accept return, and keeps a later one from
// asking the kernel at all. That is how the gate pauses: such a deadline error is
// not for the server. One that the server has set itself is, also in a pause: it
// is how a server stops accepting without closing the socket.
type gate struct {
	acceptor
	s    *Sockets
	tune func(net.Conn) // what a fresh listener would have done to the connection
	file *socketFile    // that Close removes, or nil

	mu            sync.Mutex
	paused        bool
	awaitingReady bool          // until open: the host is not ready
	deadline      time.Time     // the server's own
	accepting     int           // goroutines that may take from the queue
	change        chan struct{} // closed and replaced when one of them changes
	closed        chan struct{}
	once          sync.Once
	opened        time.Time // when those who had waited could come in, the last time
}

// burstDuration is ample for the first of those who have waited to be answered.
const burstDuration = 50 * time.Millisecond

func newGate(s *Sockets, a acceptor) *gate {
	return &gate{acceptor: a, s: s, change: make(chan struct{}), closed: make(chan struct{})}
}

// Accept returns the next connection, watched.
func (g *gate) Accept() (net.Conn, error) {
	if g.inBurst() {
		sched.Yield()
	}
	for {
		if err := g.enter(); err != nil {
			return nil, err
		}
		c, err := g.acceptor.Accept()
		if err == nil {
			if g.tune != nil {
				g.tune(c)
			}
			// Known before it leaves: there is no instant at which it is
			// neither in the queue nor counted.
			c = g.wrapConn(c)
		}
		g.leave()
		if err != nil && errors.Is(err, os.ErrDeadlineExceeded) && !g.expired() {
			continue
		}
		return c, err
	}
}

func (g *gate) enter() error {
	for {
		g.mu.Lock()
		if !g.paused && !g.awaitingReady {
			g.accepting++
			g.mu.Unlock()
			return nil
		}
		change, deadline := g.change, g.deadline
		g.mu.Unlock()
		var expired <-chan time.Time
		if !deadline.IsZero() {
			expired = time.After(time.Until(deadline))
		}
		select {
		case <-change:
		case <-g.closed:
			return net.ErrClosed
		case <-expired:
			return os.ErrDeadlineExceeded
		}
	}
}

// SetDeadline is that of the listeners of package net, also in a pause.
func (g *gate) SetDeadline(t time.Time) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deadline = t
	g.wakeLocked()
	if g.paused {
		return nil
	}
	return g.acceptor.SetDeadline(t)
}

func (g *gate) expired() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.deadline.IsZero() && !time.Now().Before(g.deadline)
}

func (g *gate) leave() {
	g.mu.Lock()
	g.accepting--
	g.wakeLocked()
	g.mu.Unlock()
}

func (g *gate) wakeLocked() {
	close(g.change)
	g.change = make(chan struct{})
}

// pause returns once nothing can leave the queue any more. If it fails, the gate
// is open again.
func (g *gate) pause(ctx context.Context) error {
	g.mu.Lock()
	g.paused = true
	err := g.acceptor.SetDeadline(longAgo())
	g.mu.Unlock()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	for err == nil {
		g.mu.Lock()
		accepting, change := g.accepting, g.change
		g.mu.Unlock()
		if accepting == 0 {
			return nil
		}
		select {
		case <-change:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	g.resume()
	return err
}

// resume undoes pause.
func (g *gate) resume() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.paused {
		return
	}
	g.paused = false
	g.acceptor.SetDeadline(g.deadline) // fails only on a closed listener
	g.opened = time.Now()
	g.wakeLocked()
}

// AcceptMeanwhile lets a paused listener accept until end is called, which waits a moment for its connections. It is
// for the socket of the operator's commands, which answers while the application stops.
func (g *gate) AcceptMeanwhile() (end func()) {
	g.resume()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = g.pause(ctx) // if it fails, the restart may cut a command
		poll(ctx, func() bool {
			return !slices.ContainsFunc(g.s.connections(), func(t *tracker) bool { return t.gate == g })
		})
	}
}

// open lets a gate accept that was shut until the host was ready.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.awaitingReady = false
	g.opened = time.Now()
	g.wakeLocked()
}

// inBurst reports whether those who have waited come in, all at once. Then whoever is
// being served goes before the next one. So the first ones have their answers before the
// cores have gone through the TLS handshakes of all.
func (g *gate) inBurst() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Since(g.opened) < burstDuration
}

// Close closes the listening socket. It is not passed on any more, unless keepSockets came first.
func (g *gate) Close() (err error) {
	err = net.ErrClosed
	g.once.Do(func() { // whoever accepts closes as well then, and is not to come first
		close(g.closed)
		g.file.remove()
		if err = g.acceptor.Close(); errors.Is(err, net.ErrClosed) {
			err = nil // a hand-over closes the socket before it calls the server's stop
		}
	})
	return err
}

// longAgo is a deadline that has passed on any clock.
func longAgo() time.Time { return time.Unix(1, 0) }
