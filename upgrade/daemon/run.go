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
	var begun atomic.Bool   // serve was called, or must no longer be called
	var stopped atomic.Bool // stop was called
	returned := make(chan struct{})
	var once sync.Once // a hand-over calls stop early, and the stop sequence calls it again
	var err error
	s.register(func(ctx context.Context) error {
		once.Do(func() {
			if !begun.Swap(true) {
				return
			}
			stopped.Store(true)
			if cutoff.AfterHang(ctx) && s.Upgrade.StopTimeout == 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, stopServerAfterHang)
				defer cancel()
			}
			err = stop(ctx)
			select {
			case <-returned:
			case <-ctx.Done():
				late := fmt.Errorf("daemon: a server has not returned after its stop: %w", context.Cause(ctx))
				err = errors.Join(err, late)
			}
		})
		return err
	}, func(ctx context.Context) error {
		if ctx.Err() != nil {
			return nil
		}
		if begun.Swap(true) {
			return nil
		}
		defer close(returned)
		began := time.Now()
		err := serve()
		if err == nil && time.Since(began) < 5*time.Second && !stopped.Load() && !s.shuttingDown() {
			s.Upgrade.Logger.Warn("shutting down: a serve function passed to Add returned right after its start; " +
				"if it starts work in the background, make it block until its stop function has ended that work")
		}
		return err
	})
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
	c := s.settings()
	defer s.trackShutdown(ctx, &c.Upgrade.Stop)()
	if len(s.stops) == 0 {
		app.Shutdown = func(context.Context) error { return nil }
		return s.service.Run(ctx, c, app)
	}
	stop := s.Sockets.AttachStop(s.stops...)
	c.Upgrade.Stop = beforeRestart(stop, c.Upgrade.Stop)
	if c.Upgrade.StopTimeout == 0 {
		c.Upgrade.Stop = cutoff.ShortAfterHang(c.Upgrade.Stop)
	}
	fitIntoLease(&c.Upgrade)
	app.Shutdown = func(last context.Context) error {
		if ctx.Err() == nil && s.service.OnTrial(c) {
			s.Sockets.Exec().KeepSockets() // or the watchdog would close its copies, which a rollback needs
		}
		err := stop(last)
		if errors.Is(err, context.DeadlineExceeded) {
			c.Upgrade.Logger.Warn("the server did not stop in time, and is cut off", "after", c.ShutdownLimit(), "error", err)
		}
		return withoutTimeouts(err)
	}
	app.Abort = app.Shutdown
	app.StopServers = func(ctx context.Context) {
		for _, stop := range s.addStops {
			go stop(ctx) // the stop sequence returns the error later
		}
	}
	return s.service.Run(ctx, c, app)
}

// withoutTimeouts removes the timeouts from the errors that are joined in err, and returns the rest.
func withoutTimeouts(err error) (rest error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, err := range joined.Unwrap() {
			rest = errors.Join(rest, withoutTimeouts(err))
		}
	} else if !errors.Is(err, context.DeadlineExceeded) {
		rest = err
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

// beforeRestart returns a Stop hook that calls stop and then last, which may be nil. stop keeps the context's deadline
// but not its cancellation, so that a SIGTERM during the restart does not cut short its only call.
func beforeRestart(stop, last func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		graceful := context.WithoutCancel(ctx)
		if deadline, ok := ctx.Deadline(); ok {
			var cancel context.CancelFunc
			limit := time.Until(deadline) // the engine may report this cause or its own, so both name the limit
			cause := fmt.Errorf("no answer within %v: %w", limit.Round(min(limit, time.Second)), context.DeadlineExceeded)
			graceful, cancel = context.WithDeadlineCause(graceful, deadline, cause)
			defer cancel()
		}
		err := stop(graceful)
		if last != nil {
			err = errors.Join(err, last(ctx))
		}
		return err
	}
}
