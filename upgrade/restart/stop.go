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

// stopGrace is ample for a stop to return once its context has ended.
const stopGrace = time.Second

// ownStops are the graceful stops of AttachStop.
type ownStops struct {
	mu   sync.Mutex
	list []func(context.Context) error

	// linger is set in the old process of a hand-over. Its connections have time until that is done, idle ones too.
	linger context.Context

	once sync.Once
	err  error
}

func (o *ownStops) all() []func(context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.list)
}

func (o *ownStops) attached() bool { return len(o.all()) > 0 }

// AttachStop is Attach for servers that have a graceful stop of their own, such as a gRPC or a
// DNS server. Give what it returns to upgrade.Config.Stop. Package daemon does both for you.
//
// Such a stop cannot be undone. So Drain only pauses accepting for these servers, and leaves
// their connections and hijacked ones alone, unless CloseAfter is Never. The function that is
// returned ends them:
//
//  1. It pauses accepting and closes Draining, if no drain has.
//  2. It calls the stops in their order, each when the one before has returned and the
//     connections of the listeners that are closed by then have ended.
//  3. It waits for the connections that are left.
//
// Each of these waits lasts CloseAfter at most, or DrainBound if that is not positive, and takes no
// more than half of the time that the context has left. Then the connections are closed, so a stop
// that waits for a stream returns too, provided that it has closed its listener first. If CloseAfter
// is 0, only the stop itself waits for an idle connection: one on which the server reads, and the
// client has been silent for Quiet.
//
// A stop that has not returned a second after the end of the context is left behind, with an
// error. The stops run once: later calls return the same result.
//
// A hand-over runs them when the successor is confirmed and the clients of attached HTTP servers have left. Until
// then both programs read datagrams. Without Release, all connections then have until the end of Linger.
func (s *Sockets) AttachStop(stops ...func(context.Context) error) (stop func(context.Context) error) {
	s.stops.mu.Lock()
	defer s.stops.mu.Unlock()
	s.stops.list = append(s.stops.list, stops...)
	return s.runStops
}

func (s *Sockets) runStops(ctx context.Context) error {
	s.stops.once.Do(func() {
		s.hasWaiter.Store(s.stops.linger == nil)
		defer s.hasWaiter.Store(false)
		if !isClosed(s.Draining()) {
			_ = s.pause(ctx, s.gates()) // if it fails, accepting ends when the stops close the listeners
			s.announcePause()
		}
		begun, closed := s.now(), s.long.closed.Load()
		for _, stop := range s.stops.all() {
			s.stops.err = errors.Join(s.stops.err, s.runStop(ctx, stop))
		}
		if !s.awaitClients(ctx, begun, nil, (*tracker).opaque) {
			s.closeAll((*tracker).opaque)
		}
		if n := s.long.closed.Load() - closed; n > 0 && s.c.CloseAfter == 0 && s.stops.linger == nil {
			s.c.Logger.Warn("restart: connections were still open after their server stopped, "+
				"and were closed; set CloseAfter to limit how long clients wait for that", "connections", n)
		}
	})
	return s.stops.err
}

// runStop calls stop, and waits for the connections of the listeners that are closed. Those of the other
// listeners belong to a later stop, unless they are hijacked: nothing tells which stop ends these.
func (s *Sockets) runStop(ctx context.Context, stop func(context.Context) error) error {
	orphaned := func(t *tracker) bool { return t.opaque() && isClosed(t.gate.closed) }
	var err error
	begun, returned := s.now(), make(chan struct{})
	go func() {
		defer s.notify()
		defer close(returned)
		err = stop(ctx)
	}()
	if !s.awaitClients(ctx, begun, returned, orphaned) {
		s.closeAll(func(t *tracker) bool { return orphaned(t) || t.opaque() && t.state.Load() != noState })
	}
	select {
	case <-returned:
		return err
	case <-ctx.Done():
	}
	if closedWithin(returned, stopGrace) {
		return err
	}
	return fmt.Errorf("restart: a stop function of the server has not returned, and is abandoned: %w", context.Cause(ctx))
}

// awaitClients waits until the connections for which awaited is true have ended, and returned
// is closed unless it is nil. It reports whether that was within the grace time from begun on.
func (s *Sockets) awaitClients(ctx context.Context, begun int64, returned <-chan struct{}, awaited func(*tracker) bool) bool {
	hasReturned := func() bool { return returned == nil || isClosed(returned) }
	if linger := s.stops.linger; linger != nil {
		return poll(linger, func() bool { return hasReturned() && !slices.ContainsFunc(s.connections(), awaited) })
	}
	stays := func(t *tracker) bool {
		idle := t.reading.Load() && s.now()-max(t.silentSince.Load(), s.long.notifiedAt.Load()) >= int64(s.c.Quiet)
		return awaited(t) && !(idle && s.c.CloseAfter == 0)
	}
	end := s.epoch.Add(time.Duration(begun)).Add(s.stopBound(ctx))
	err := s.await(ctx, end, func() (bool, int64) {
		done := hasReturned() && !slices.ContainsFunc(s.connections(), stays)
		return done, s.now() + int64(ageScanInterval)
	})
	return err == nil
}

// stopBound is the grace time of the connections of one stop.
func (s *Sockets) stopBound(ctx context.Context) time.Duration {
	bound := cmp.Or(max(s.c.CloseAfter, 0), s.c.DrainBound)
	if deadline, ok := ctx.Deadline(); ok {
		return min(bound, time.Until(deadline)/2) // the next stops need time too
	}
	return bound
}

func (s *Sockets) closeAll(overdue func(*tracker) bool) {
	for _, t := range s.connections() {
		if overdue(t) {
			s.closeOverdue(t)
		}
	}
}
