package restart

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// An acceptor is a listener with deadlines, as those of package net are.
type acceptor interface {
	net.Listener
	SetDeadline(time.Time) error
}

// A gate is a listener that can pause. During a pause, Accept blocks without an error, and new connections wait in the
// kernel's queue.
//
// The gate pauses by setting a deadline in the past, which interrupts a blocked Accept of the underlying listener, and
// it hides the resulting error from the server. A deadline that the server sets still works, even during a pause,
// because servers use it to stop accepting without closing the socket.
type gate struct {
	acceptor
	s    *Sockets
	tune func(net.Conn) // applies keep-alive settings; nil unless the listener is inherited
	file *socketFile    // the socket file that Close removes, or nil

	commands atomic.Bool // see MarkForCommands
	peers    bool        // it is from ListenPeers

	mu            sync.Mutex
	paused        bool
	awaitingReady bool          // Accept blocks until open is called
	deadline      time.Time     // the deadline that the server has set
	accepting     int           // the number of goroutines in the underlying Accept
	change        chan struct{} // closed and replaced when a field above changes
	closed        chan struct{}
	once          sync.Once
	opened        time.Time // when accepting last began or resumed
}

// burstDuration is how long accepted connections take priority over new ones after a pause: see inBurst.
const burstDuration = 50 * time.Millisecond

func newGate(s *Sockets, a acceptor) *gate {
	return &gate{acceptor: a, s: s, change: make(chan struct{}), closed: make(chan struct{})}
}

// Accept waits until the listener is not paused, and returns the next connection, wrapped for tracking.
func (g *gate) Accept() (net.Conn, error) {
	// Just after a pause, the queued clients arrive all at once. Yield, so that the accepted ones are served meanwhile.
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
			// Register the connection before leave, so that a drain cannot miss it.
			c = g.wrapConn(c)
		}
		g.leave()

		// A pause interrupts Accept with a deadline. Only the server's own deadline is an error for the caller.
		if err != nil && errors.Is(err, os.ErrDeadlineExceeded) && !g.expired() {
			continue
		}
		return c, err
	}
}

// enter blocks until the listener may accept, and counts the caller as accepting until it calls leave. It fails if the
// listener is closed or the server's deadline passes.
func (g *gate) enter() error {
	for {
		g.mu.Lock()
		if !g.paused && !g.awaitingReady {
			g.accepting++
			g.mu.Unlock()
			return nil
		}
		change := g.change
		deadline := g.deadline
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

// SetDeadline sets the deadline for Accept, which also applies during a pause.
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

// expired reports whether the deadline that the server set has passed.
func (g *gate) expired() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.deadline.IsZero() && !time.Now().Before(g.deadline)
}

// leave records that a goroutine has returned from the underlying Accept, and wakes a pause that waits for that.
func (g *gate) leave() {
	g.mu.Lock()
	g.accepting--
	g.wakeLocked()
	g.mu.Unlock()
}

// wakeLocked wakes all goroutines that wait for a change of g's state. g.mu must be held.
func (g *gate) wakeLocked() {
	close(g.change)
	g.change = make(chan struct{})
}

// pause stops accepting, and waits until no goroutine is in the underlying Accept. If it fails, accepting resumes.
func (g *gate) pause(ctx context.Context) error {
	g.mu.Lock()
	g.paused = true
	err := g.acceptor.SetDeadline(longAgo()) // interrupts any Accept in progress
	g.mu.Unlock()
	if errors.Is(err, net.ErrClosed) {
		return nil // a closed listener accepts nothing anyway
	}

	if err == nil {
		err = g.awaitInterruptedAccepts(ctx)
	}
	if err != nil {
		g.resume()
	}
	return err
}

// awaitInterruptedAccepts waits until no goroutine is in the underlying Accept. It fails if ctx ends first.
func (g *gate) awaitInterruptedAccepts(ctx context.Context) error {
	for {
		g.mu.Lock()
		accepting := g.accepting
		change := g.change
		g.mu.Unlock()
		if accepting == 0 {
			return nil
		}

		select {
		case <-change:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// resume lets a paused listener accept again.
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

// AcceptMeanwhile lets a paused listener accept until end is called. end pauses it again, and waits up to a second for
// its connections to close. Package service uses it to keep the command socket and the peer port responsive during a
// restart.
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

// open starts accepting on a listener that was waiting for Sockets.Ready.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.awaitingReady = false
	g.opened = time.Now()
	g.wakeLocked()
}

// inBurst reports whether accepting has just resumed, so that the queued clients arrive all at once. Accept then yields
// to the connections being served, so that the first responses do not wait for every client's TLS handshake.
func (g *gate) inBurst() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Since(g.opened) < burstDuration
}

// Close closes the listening socket. It is not passed on any more, unless keepSockets came first.
func (g *gate) Close() (err error) {
	err = net.ErrClosed
	g.once.Do(func() { // a woken accept loop also calls Close, and must not overtake this call
		close(g.closed)
		g.file.remove()
		err = g.acceptor.Close()
		wait.Signal(g.s.closings)
		if errors.Is(err, net.ErrClosed) {
			err = nil // a hand-over closes the socket before it calls the server's stop
		}
	})
	return err
}

// longAgo returns a deadline that has passed on any clock.
func longAgo() time.Time { return time.Unix(1, 0) }
