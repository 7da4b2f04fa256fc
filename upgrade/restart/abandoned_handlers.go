package restart

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"
)

// The Shutdown of an http.Server waits for the handler of an HTTP/1 connection even after that is closed. A handler that
// hangs, or ignores its context, would thus delay a restart or an exit although it has no client any more.

// abandonedGrace is how long such handlers get to return, once their server has nothing else to wait for.
const abandonedGrace = 250 * time.Millisecond

// closeUnderHandler closes the connection, although a handler may still be serving it.
func (t *tracker) closeUnderHandler() {
	t.askedToClose.Store(false) // do not count it as retired
	t.raw.Close()

	s := t.s
	s.connMu.Lock()
	s.abandoned = slices.DeleteFunc(s.abandoned, func(t *tracker) bool { return !t.isActive() })
	if t.isActive() {
		s.abandoned = append(s.abandoned, t)
	}
	s.connMu.Unlock()
	t.markClosed()
}

// isActive reports whether an attached server still counts the connection as having a request.
func (t *tracker) isActive() bool { return http.ConnState(t.state.Load()) == http.StateActive }

// stopServer implements socketcontrol.Control.StopServer.
func (s *Sockets) stopServer(ctx context.Context, stop func(context.Context) error) error {
	// The listeners that are closed from now on belong to the server that stop stops.
	open := slices.DeleteFunc(s.gates(), func(g *gate) bool { return isClosed(g.closed) })
	belongsToServer := func(t *tracker) bool { return slices.Contains(open, t.gate) && isClosed(t.gate.closed) }

	// The context stays valid after stop has returned, for any work that it has left running.
	stopCtx, cancel := context.WithCancel(ctx)
	running, returned := context.WithCancel(ctx)
	defer returned()
	go func() {
		stuck := func() bool { return s.awaitsOnlyAbandoned(belongsToServer) }
		if poll(running, stuck) && sleepContext(running, abandonedGrace) == nil && stuck() {
			cancel()
		}
	}()

	err := stop(stopCtx)
	interrupted := stopCtx.Err() != nil && ctx.Err() == nil
	if interrupted && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// awaitsOnlyAbandoned reports whether the server whose connections belongsToServer selects has handlers without a
// connection, and no HTTP client.
func (s *Sockets) awaitsOnlyAbandoned(belongsToServer func(*tracker) bool) bool {
	s.connMu.Lock()
	abandoned := slices.ContainsFunc(s.abandoned, func(t *tracker) bool { return belongsToServer(t) && t.isActive() })
	s.connMu.Unlock()

	isClient := func(t *tracker) bool { return belongsToServer(t) && !t.hijacked() }
	return abandoned && !slices.ContainsFunc(s.connections(), isClient)
}
