package restart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// stopGrace is how long a stop function may take to return after its context has ended.
const stopGrace = time.Second

// ownStops holds the stop functions registered with AttachStop, and the result of running them.
type ownStops struct {
	mu   sync.Mutex
	list []func(context.Context) error

	// linger is set in the old process of a hand-over. All connections, even idle ones, may stay until it is done.
	linger context.Context

	once sync.Once
	err  error
}

// all returns a copy of the registered stop functions.
func (o *ownStops) all() []func(context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.list)
}

// attached reports whether any stop function is registered.
func (o *ownStops) attached() bool { return len(o.all()) > 0 }

// AttachStop registers the graceful stop functions of servers that do not use net/http, such as gRPC or DNS servers. It
// returns a function that runs them, for use as upgrade.Config.Stop. Package daemon does both for you.
//
// A graceful stop cannot be undone. So [Sockets.Drain] only pauses accepting for these servers, and ignores their
// connections and hijacked ones, unless [Config.CloseAfter] is [Never]. The returned function closes them:
//
//  1. It pauses accepting and closes [Sockets.Draining], unless a drain has done so.
//  2. It calls the stop functions in order. After each, it waits for the connections of the listeners that are closed
//     by then.
//  3. It waits for the remaining connections.
//
// Each wait lasts at most CloseAfter, or DrainBound if CloseAfter is not positive, and at most half of the context's
// remaining time. Then the connections are closed, so a stop function that waits for a stream returns too, provided
// that it has closed its listener first. If CloseAfter is 0, only the stop function itself waits for an idle
// connection: one on which the server reads, and the client has been silent for Quiet.
//
// A stop function that has not returned a second after the context ends is abandoned, with an error. The functions run
// once: later calls return the same result.
//
// A hand-over runs them when the new process is confirmed and the clients of attached HTTP servers have disconnected.
// Until then both processes read datagrams. Without [HandOverConfig.Release], all connections may then stay until the
// end of [HandOverConfig.Linger].
func (s *Sockets) AttachStop(stops ...func(context.Context) error) (stop func(context.Context) error) {
	s.stops.mu.Lock()
	defer s.stops.mu.Unlock()
	s.stops.list = append(s.stops.list, stops...)
	return s.runStops
}

// runStops is the function that AttachStop returns. On its first call it pauses accepting, runs the stop functions in
// order, and closes the connections that outlast their grace period.
func (s *Sockets) runStops(ctx context.Context) error {
	s.stops.once.Do(func() {
		// Outside a hand-over, awaitClients must be woken when a connection changes. In a hand-over it polls.
		inHandOver := s.stops.linger != nil
		s.hasWaiter.Store(!inHandOver)
		defer s.hasWaiter.Store(false)

		// Pause accepting, unless a drain has done so. A shutdown closes Draining without a pause.
		if !s.pausedByDrain() {
			_ = s.pause(ctx, s.gates()) // if this fails, accepting ends when the stop functions close the listeners
			s.announcePause()
		}

		begun := s.now()
		closedBefore := s.long.closed.Load()
		for _, stop := range s.stops.all() {
			s.stops.err = errors.Join(s.stops.err, s.runStop(ctx, stop))
		}

		// Give the opaque connections (hijacked or non-HTTP) the rest of the grace period, and then close them.
		if !s.awaitClients(ctx, begun, nil, (*tracker).opaque) {
			s.closeAll((*tracker).opaque)
		}

		s.warnOfClosedAfterStop(s.long.closed.Load() - closedBefore)
	})
	return s.stops.err
}

// pausedByDrain reports whether a drain is in effect, and has stopped accepting.
func (s *Sockets) pausedByDrain() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drain != nil && isClosed(s.draining)
}

// warnOfClosedAfterStop logs the number of connections that outlasted their stop functions and had to be closed. It
// logs nothing if that is expected: with CloseAfter, or in a hand-over.
func (s *Sockets) warnOfClosedAfterStop(closed int64) {
	if closed > 0 && s.config().CloseAfter == 0 && s.stops.linger == nil {
		s.config().Logger.Warn("restart: connections were still open after their server stopped, "+
			"and were closed; set CloseAfter to limit how long clients wait for that", "connections", closed)
	}
}

// runStop calls one stop function, and waits for it and for the connections of closed listeners.
func (s *Sockets) runStop(ctx context.Context, stop func(context.Context) error) error {
	// A connection is orphaned if it is opaque (hijacked or non-HTTP) and its listener has been closed.
	orphaned := func(t *tracker) bool { return t.opaque() && isClosed(t.gate.closed) }

	var err error // may be read only after returned is closed
	begun := s.now()
	returned := make(chan struct{})
	go func() {
		defer s.notify()
		defer close(returned)
		err = s.stopServer(ctx, stop)
	}()

	// Wait until stop has returned and the orphaned connections have closed, or until the grace period ends.
	if !s.awaitClients(ctx, begun, returned, orphaned) {
		// The grace period has ended. Hijacked connections are closed too, since they cannot be attributed to a stop
		// function. All other connections are left to later stop functions.
		s.closeAll(func(t *tracker) bool { return orphaned(t) || t.hijacked() })
	}

	if !stopReturnsInTime(ctx, returned) {
		return fmt.Errorf("restart: a stop function of the server has not returned, and is abandoned: %w",
			context.Cause(ctx))
	}
	return err
}

// stopReturnsInTime waits until a stop function has closed the channel returned, and reports whether it has. Once ctx
// ends, the function gets only stopGrace more to react.
func stopReturnsInTime(ctx context.Context, returned chan struct{}) bool {
	select {
	case <-returned:
		return true
	case <-ctx.Done():
		return closedWithin(returned, stopGrace)
	}
}

// awaitClients waits until all connections that awaited selects have closed. If returned is not nil, it also waits for
// that channel to close. It returns false if the grace period, which started at begun, ends first. Without CloseAfter,
// it does not wait for idle connections. In the old process of a hand-over, it waits for all selected connections, and
// HandOverConfig.Linger replaces the grace period.
func (s *Sockets) awaitClients(ctx context.Context, begun int64, returned <-chan struct{}, awaited func(*tracker) bool) bool {
	hasReturned := func() bool { return returned == nil || isClosed(returned) }
	if linger := s.stops.linger; linger != nil {
		return poll(linger, func() bool { return hasReturned() && !slices.ContainsFunc(s.connections(), awaited) })
	}
	stays := func(t *tracker) bool {
		silentFor := s.now() - max(t.silentSince.Load(), s.long.notifiedAt.Load())
		idle := t.reading.Load() && silentFor >= int64(s.config().Quiet)
		return awaited(t) && !(idle && s.config().CloseAfter == 0)
	}
	end := s.epoch.Add(time.Duration(begun)).Add(s.stopBound(ctx))
	err := s.await(ctx, end, func() (bool, int64) {
		done := hasReturned() && !slices.ContainsFunc(s.connections(), stays)
		return done, s.now() + int64(ageScanInterval)
	})
	return err == nil
}

// stopBound returns how long a server's connections may stay open after its stop function is called: CloseAfter if
// positive, or else DrainBound, but at most half of the time left in ctx.
func (s *Sockets) stopBound(ctx context.Context) time.Duration {
	bound := cmp.Or(max(s.config().CloseAfter, 0), s.config().DrainBound)
	if deadline, ok := ctx.Deadline(); ok {
		return min(bound, time.Until(deadline)/2) // later stop functions need time too
	}
	return bound
}

// closeAll closes and counts the connections for which overdue returns true.
func (s *Sockets) closeAll(overdue func(*tracker) bool) {
	for _, t := range s.connections() {
		if overdue(t) {
			s.closeOverdue(t)
		}
	}
}
