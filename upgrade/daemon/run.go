package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/service"
)

// stopServerAfterHang limits a server's stop function after a verdict that requests hang. A graceful stop would wait for
// those requests, and leave no time for the stop functions that close the data.
const stopServerAfterHang = time.Second

// Add registers a server. [Server.Run] calls serve in a goroutine once the process is ready, and serve must block until
// it is stopped. stop is the server's graceful stop function, such as its Shutdown method: it must stop accepting or
// reading, and make serve return.
//
// stop is called like the functions of [Server.OnStop], but only if serve was called, and the next stop function waits
// until serve has returned. In a hand-over, all stop functions of Add are called together, as soon as the new process
// is accepted.
//
// If serve returns without being stopped, outside a restart, Run calls the stop functions and returns the error of
// serve. It logs a warning if serve returns nil within its first five seconds.
//
// Add panics if a function is nil, or if Run has been called.
func (s *Server) Add(serve func() error, stop func(context.Context) error) {
	if serve == nil || stop == nil {
		panic("daemon: Add needs a function that serves, and one that makes it return")
	}

	server := &addedServer{owner: s, serveFunc: serve, stopFunc: stop, returned: make(chan struct{})}
	s.register(server.stop, server.serve)
}

// An addedServer is a server that was registered with Add.
type addedServer struct {
	owner     *Server
	serveFunc func() error
	stopFunc  func(context.Context) error

	claimed  atomic.Bool   // serveFunc was called, or must no longer be called
	stopped  atomic.Bool   // stopFunc was called
	returned chan struct{} // closed when serveFunc has returned

	stopOnce sync.Once // a hand-over calls stop early, and the stop sequence calls it again
	stopErr  error
}

// serve calls the application's serve function. It does nothing if ctx, the context of Run, is done, or if the server
// has already been stopped.
func (a *addedServer) serve(ctx context.Context) error {
	if ctx.Err() != nil {
		return nil
	}

	// Starting and stopping both set claimed, so the old value shows whether a stop came first.
	if stoppedBeforeStart := a.claimed.Swap(true); stoppedBeforeStart {
		return nil
	}
	defer close(a.returned)

	began := time.Now()
	if err := a.serveFunc(); err != nil {
		return err
	}

	// A serve function that returns early, although nothing has stopped it, probably does not block as it should.
	returnedAtOnce := time.Since(began) < 5*time.Second
	if returnedAtOnce && !a.stopped.Load() && !a.owner.shuttingDown() {
		a.owner.Upgrade.Logger.Warn("shutting down: a serve function passed to Add returned right after its start; " +
			"if it starts work in the background, make it block until its stop function has ended that work")
	}
	return nil
}

// stop stops the server. Later calls wait for the first, and return its result.
func (a *addedServer) stop(ctx context.Context) error {
	a.stopOnce.Do(func() { a.stopErr = a.stopAndWait(ctx) })
	return a.stopErr
}

// stopAndWait calls the application's stop function, and waits until its serve function has returned. If the server has
// not started yet, stopAndWait only prevents that start.
func (a *addedServer) stopAndWait(ctx context.Context) error {
	// Starting and stopping both set claimed. If this stop is the first to set it, the server never starts.
	if started := a.claimed.Swap(true); !started {
		return nil
	}
	a.stopped.Store(true)

	// A graceful stop would wait for requests that hang. Limit that wait if the application has set no StopTimeout.
	if cutoff.AfterHang(ctx) && a.owner.Upgrade.StopTimeout == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, stopServerAfterHang)
		defer cancel()
	}
	err := a.stopFunc(ctx)

	select {
	case <-a.returned:
		return err
	case <-ctx.Done():
		late := fmt.Errorf("daemon: a server has not returned after its stop: %w", context.Cause(ctx))
		return errors.Join(err, late)
	}
}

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

// Run starts the servers registered with [Server.Add], accepts clients, and performs this member's part in upgrades. It
// serves the operator's commands on a socket in [Config.Dir], and opens no port. Call it once, and do not let main
// return before it does. If a framework owns main, see [Server.Main].
//
// On SIGTERM or SIGINT, or when ctx is done, Run calls the stop functions and returns their errors; a timeout is only
// logged. It does not return in a restart, unless no binary could be started. If it returns an error, exit with a
// nonzero status.
func (s *Server) Run(ctx context.Context) error {
	framework, err := s.begin()
	if err != nil {
		return err
	}
	return s.run(ctx, framework)
}

// begin marks the server as running, and fails if it already is. If the application runs under Main, it returns the
// channels by which Main and Run await each other, and otherwise nil.
func (s *Server) begin() (*framework, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		return nil, errors.New("daemon: Run or Start was called before")
	}
	s.running = true
	s.service.Starting()
	return s.framework, nil
}

// run implements Run and Start. It connects the registered stop functions to both restart and shutdown, and then
// serves. If framework is not nil, it also receives the result.
func (s *Server) run(ctx context.Context, framework *framework) (err error) {
	ctx, unregister := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer unregister()

	var app service.App
	for _, serve := range s.servers {
		app.Servers = append(app.Servers, func() error { return serve(ctx) })
	}
	if framework != nil {
		defer func() { framework.result <- err }()
		app.Servers = append(app.Servers, framework.asServer(ctx))
	}

	if err := s.bootImplicitly(); err != nil {
		return err
	}
	config := s.settings()
	stopTracking := s.trackShutdown(ctx, &config.Upgrade.Stop)
	defer stopTracking()

	if len(s.stops) == 0 {
		app.Shutdown = func(context.Context) error { return nil }
	} else {
		s.connectStops(ctx, config, &app)
	}
	return s.service.Run(ctx, config, app)
}

// connectStops arranges for the registered stop functions to run before a restart, at shutdown and after a hand-over.
// runCtx is the context of Run.
func (s *Server) connectStops(runCtx context.Context, config *service.Config, app *service.App) {
	stopAll := s.Sockets.AttachStop(s.stops...)

	// Before a restart, the stop functions precede the application's Stop hook.
	config.Upgrade.Stop = beforeRestart(stopAll, config.Upgrade.Stop)
	if config.Upgrade.StopTimeout == 0 {
		config.Upgrade.Stop = cutoff.ShortAfterHang(config.Upgrade.Stop)
	}
	fitIntoLease(&config.Upgrade)

	// At shutdown, the stop functions run too, but a timeout is only logged.
	app.Shutdown = func(ctx context.Context) error {
		// If a binary on trial shuts down without being asked to, a rollback needs the sockets. Tell the watchdog to
		// keep its copies of them open.
		requested := runCtx.Err() != nil
		if !requested && s.service.OnTrial(config) {
			s.Sockets.Exec().KeepSockets()
		}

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
		// stopServers runs only once, so a SIGTERM during the restart must not cut it short. Its context therefore has
		// the deadline of ctx, but not its cancellation.
		graceful := context.WithoutCancel(ctx)
		if deadline, ok := ctx.Deadline(); ok {
			// Name the limit in the cause, because the engine may report this cause in place of its own timeout error.
			limit := time.Until(deadline)
			rounded := limit.Round(min(limit, time.Second))
			cause := fmt.Errorf("no answer within %v: %w", rounded, context.DeadlineExceeded)

			var cancel context.CancelFunc
			graceful, cancel = context.WithDeadlineCause(graceful, deadline, cause)
			defer cancel()
		}

		err := stopServers(graceful)
		if appHook != nil {
			err = errors.Join(err, appHook(ctx))
		}
		return err
	}
}
