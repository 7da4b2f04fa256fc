package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/service"
)

// OnStop registers a stop function, for example to close a database. Stop functions are called once: before a restart
// that can no longer be refused, or when [Server.Run] shuts down, as on SIGTERM. They run one at a time in reverse
// order of registration, like deferred functions.
//
// A stop function may close the results of Listen and ListenPacket; in a restart, the next binary still inherits those
// sockets. The next stop function then waits for the listener's connections, which are closed after Restart.CloseAfter.
// See [restart.Sockets.AttachStop].
//
// OnStop panics if stop is nil, or if Run has been called.
func (s *Server) OnStop(stop func(context.Context) error) {
	if stop == nil {
		panic("daemon: OnStop needs a function")
	}
	s.register(stop)
}

// register adds a stop function, and the servers that it stops, if any. It panics once Run has been called.
func (s *Server) register(stop func(context.Context) error, servers ...func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		panic("daemon: call Add and OnStop before Run or Start")
	}
	s.stops = slices.Insert(s.stops, 0, stop)
	s.servers = append(s.servers, servers...)
	if len(servers) > 0 {
		s.addStops = append(s.addStops, stop)
	}
}

// connectStops arranges for the registered stop functions to run before a restart, at shutdown and after a hand-over.
// runCtx is the context of Run.
func (s *Server) connectStops(runCtx context.Context, config *service.Config, app *service.App) {
	stopAll := s.Sockets.AttachStop(s.stops...)

	// Before a restart, the stop functions precede the application's Stop hook.
	config.Upgrade.Stop = beforeRestart(stopAll, config.Upgrade.Stop)

	// If requests hang, the stop probably hangs too. An application without a StopTimeout gets a short limit for that.
	if config.Upgrade.StopTimeout == 0 {
		config.Upgrade.Stop = cutoff.ShortAfterHang(config.Upgrade.Stop)
	}

	fitIntoLease(&config.Upgrade)

	// At shutdown, the stop functions run too, but a timeout is only logged.
	app.Shutdown = func(ctx context.Context) error {
		s.keepSocketsForRollback(runCtx, config)

		err := stopAll(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			config.Upgrade.Logger.Warn("the server did not stop in time, and is cut off",
				"after", config.ShutdownLimit(), "error", err)
		}
		return withoutTimeouts(err)
	}
	app.Abort = app.Shutdown

	// After a hand-over, the servers that were registered with Add stop concurrently.
	app.StopServers = func(ctx context.Context) {
		for _, stop := range s.addStops {
			go stop(ctx) // the stop sequence returns the error later
		}
	}
}

// keepSocketsForRollback tells the watchdog to keep its copies of the sockets open, if a binary on trial shuts down
// without being asked to. The rollback that follows needs them. runCtx is the context of Run.
func (s *Server) keepSocketsForRollback(runCtx context.Context, config *service.Config) {
	shutdownRequested := runCtx.Err() != nil
	if !shutdownRequested && s.service.OnTrial(config) {
		s.Sockets.Exec().KeepSockets()
	}
}

// withoutTimeouts removes the timeouts from the errors that are joined in err, and returns the rest.
func withoutTimeouts(err error) error {
	joined, isJoined := err.(interface{ Unwrap() []error })
	if !isJoined {
		if errors.Is(err, context.DeadlineExceeded) {
			return nil
		}
		return err
	}

	var rest error
	for _, part := range joined.Unwrap() {
		rest = errors.Join(rest, withoutTimeouts(part))
	}
	return rest
}

// fitIntoLease sets defaults that make StopTimeout shorter than RestartLease. With the engine's defaults, a stop
// function that used all its time would let the permission to restart expire, and nothing would be installed.
func fitIntoLease(c *upgrade.Config) {
	const stopTimeout, margin = 20 * time.Second, 10 * time.Second
	c.StopTimeout = cmp.Or(c.StopTimeout, stopTimeout)
	c.RestartLease = cmp.Or(c.RestartLease, max(c.StopTimeout, stopTimeout)+margin)
}

// beforeRestart returns a Stop hook that calls stopServers and then appHook, which may be nil.
func beforeRestart(stopServers, appHook func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		// stopServers runs only once, so a SIGTERM during the restart must not cut it short.
		graceful, cancel := withDeadlineOnly(ctx)
		defer cancel()

		err := stopServers(graceful)
		if appHook != nil {
			err = errors.Join(err, appHook(ctx))
		}
		return err
	}
}

// withDeadlineOnly returns a context with the deadline of ctx, but not its cancellation. The cause of a timeout names
// the limit, because the engine may report that cause in place of its own timeout error.
func withDeadlineOnly(ctx context.Context) (context.Context, context.CancelFunc) {
	detached := context.WithoutCancel(ctx)
	deadline, ok := ctx.Deadline()
	if !ok {
		return detached, func() {}
	}

	limit := time.Until(deadline)
	rounded := limit.Round(min(limit, time.Second))
	cause := fmt.Errorf("no answer within %v: %w", rounded, context.DeadlineExceeded)
	return context.WithDeadlineCause(detached, deadline, cause)
}
