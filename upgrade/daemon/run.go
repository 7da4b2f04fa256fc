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

// Add has Run call serve, in a goroutine, once this program is ready. stop is the server's own
// graceful stop, such as its Shutdown: it ends accepting or reading, and makes serve return. It
// is called as one of OnStop is, unless serve never was. The next stop waits until serve has returned.
//
// In a hand-over the stops of Add are called together, as soon as the new process is accepted.
//
// If serve returns by itself, Run calls the stops and returns its error. In a restart it does not.
// So serve must block: Run logs a warning if it returns nil within its first five seconds.
//
// Add panics if a function is nil, or Run has been called.
func (s *Server) Add(serve func() error, stop func(context.Context) error) {
	if serve == nil || stop == nil {
		panic("daemon: Add needs a function that serves, and one that makes it return")
	}
	var begun atomic.Bool   // serve was called, or is not to be any more
	var stopped atomic.Bool // stop was called
	returned := make(chan struct{})
	var once sync.Once // a hand-over begins the stop ahead of its turn
	var err error
	s.register(func(ctx context.Context) error {
		once.Do(func() {
			if !begun.Swap(true) {
				return
			}
			stopped.Store(true)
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
		if ctx.Err() != nil || begun.Swap(true) {
			return nil
		}
		defer close(returned)
		began, err := time.Now(), serve()
		if err == nil && time.Since(began) < 5*time.Second && !stopped.Load() && !s.shuttingDown() {
			s.Upgrade.Logger.Warn("shutting down: a serve function passed to Add returned right after its start; " +
				"if it starts work in the background, make it block until its stop function has ended that work")
		}
		return err
	})
}

// OnStop registers a stop, such as one that closes a database. The stops are called once: before
// a restart, when nothing can refuse that any more, or when Run ends, as at SIGTERM. They run one
// after the other, the last one that was registered first, like deferred functions.
//
// A stop may close what Listen and ListenPacket have returned. In a restart the next program
// gets these sockets all the same. The next stop then waits for the connections of that
// listener, which are closed after Restart.CloseAfter: see [restart.Sockets.AttachStop].
//
// OnStop panics if stop is nil, or Run has been called.
func (s *Server) OnStop(stop func(context.Context) error) {
	if stop == nil {
		panic("daemon: OnStop needs a function")
	}
	s.register(stop)
}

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

// Run starts the servers of Add, lets clients in, and does this member's part in upgrades. It
// serves the operator's commands on a socket in Dir, and opens no port. Call it once. main must
// not return before Run has: see Main if a framework decides that.
//
// At SIGTERM or SIGINT, or when ctx is done, Run calls the stops and returns their errors; that
// they take too long is only logged. It does not return in a restart, unless no program could be
// started. After an error, end the process with a status other than 0.
func (s *Server) Run(ctx context.Context) error {
	framework, err := s.begin()
	if err != nil {
		return err
	}
	return s.run(ctx, framework)
}

// begin lets one call of Run or Start through, and returns what Main runs, if anything.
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
			s.Sockets.Exec().KeepSockets() // else the watchdog would close them too, and the previous binary needs them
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
			go stop(ctx) // the error is returned again in its turn
		}
	}
	return s.service.Run(ctx, c, app)
}

// withoutTimeouts returns those of the errors joined in err that are no timeouts.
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

// fitIntoLease gives the stops less time than the permission to restart lasts. One that takes all of its
// time is then cut off; with the engine's defaults the permission would expire, and nothing be installed.
func fitIntoLease(c *upgrade.Config) {
	const stopTimeout, margin = 20 * time.Second, 10 * time.Second
	c.StopTimeout = cmp.Or(c.StopTimeout, stopTimeout)
	c.RestartLease = cmp.Or(c.RestartLease, max(c.StopTimeout, stopTimeout)+margin)
}

// beforeRestart is the Stop of the engine: stop, and then last, which may be nil. A SIGTERM in
// the middle does not hurry stop, since it is not called again.
func beforeRestart(stop, last func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		graceful := context.WithoutCancel(ctx)
		if deadline, ok := ctx.Deadline(); ok {
			var cancel context.CancelFunc
			graceful, cancel = context.WithDeadline(graceful, deadline)
			defer cancel()
		}
		err := stop(graceful)
		if last != nil {
			err = errors.Join(err, last(ctx))
		}
		return err
	}
}
