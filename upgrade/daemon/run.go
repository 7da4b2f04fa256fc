package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/deferred"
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
	if a.preventStart() {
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

// preventStart keeps the server from starting, and reports whether it was in time for that. Starting and stopping both
// set a.claimed, and the first to do so wins.
func (a *addedServer) preventStart() bool {
	alreadyClaimed := a.claimed.Swap(true)
	return !alreadyClaimed
}

// Run starts the servers registered with [Server.Add], accepts clients, and performs this member's part in upgrades. It
// serves the operator's commands on a socket in [Config.Dir], and opens no port. Call it once, and do not let main
// return before it does. If a framework owns main, see [Server.Main].
//
// On SIGTERM or SIGINT, or when ctx is done, Run calls the stop functions and returns their errors; a timeout is only
// logged. If it returns an error, exit with a nonzero status.
//
// Run does not return in a restart. If main's goroutine has called it, and Upgrade.Stop is not set, the restart runs
// that goroutine's deferred calls after the stop functions. Statements that follow the call do not run.
func (s *Server) Run(ctx context.Context) error {
	framework, err := s.begin()
	if err != nil {
		return err
	}
	return s.run(ctx, framework, s.service.NewDeferredCalls())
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
// serves. framework is nil unless Main is in use. calls are those of the goroutine that waits for the result.
func (s *Server) run(ctx context.Context, framework *framework, calls *deferred.Calls) (err error) {
	ctx, unregister := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer unregister()

	var app service.App
	for _, serve := range s.servers {
		app.Servers = append(app.Servers, func() error { return serve(ctx) })
	}

	// Main waits for the result of run. The framework counts as a server, so that its return begins the shutdown.
	if framework != nil {
		defer func() { framework.result <- err }()
		app.Servers = append(app.Servers, framework.asServer(ctx))
	}

	if err := s.bootImplicitly(); err != nil {
		return err
	}
	config := s.settings()
	config.WrapStopHook()
	config.UseDeferredCalls(calls)
	config.Deferred.CatchStopSignals()
	if err := s.cluster.Attach(config, &app); err != nil {
		return err
	}

	stopTracking := s.trackShutdown(ctx, &config.Upgrade.Stop)
	defer stopTracking()

	if len(s.stops) == 0 { // the service always calls Shutdown, even if there is nothing to stop
		app.Shutdown = func(context.Context) error { return nil }
	} else {
		s.connectStops(ctx, config, &app)
	}
	return s.service.Run(ctx, config, app)
}
