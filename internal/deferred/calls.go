package deferred

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// patience is how long the deferred calls may take before the process sends itself SIGTERM. Most finish sooner, and
// their application is spared a signal handler that might exit.
const patience = 100 * time.Millisecond

// exitLimit is how long a shutdown waits for deferred calls that an interrupted restart has begun.
const exitLimit = time.Minute

// A Logger receives what cannot be returned to main any more.
type Logger interface {
	Warn(msg string, args ...any)
	Error(msg string, args ...any)
}

// Calls are the deferred calls of one goroutine, which has created them with [New].
type Calls struct {
	log       Logger
	onMain    bool
	goroutine goroutine

	unwind   chan struct{} // Park receives from it, and then ends its goroutine
	returned chan struct{} // closed when Park has returned instead
	begun    chan struct{} // closed when the calls have begun
	finished chan struct{} // closed when they have finished

	start     sync.Once
	unwinding atomic.Bool // set just before the calls begin
	signals   stopSignals
}

// New returns the deferred calls of the calling goroutine.
func New(log Logger) *Calls {
	return &Calls{
		log:       log,
		onMain:    onMainGoroutine(),
		goroutine: currentGoroutine(),
		unwind:    make(chan struct{}),
		returned:  make(chan struct{}),
		begun:     make(chan struct{}),
		finished:  make(chan struct{}),
		signals:   newStopSignals(),
	}
}

// Runnable reports whether these are the calls of the main goroutine. Those of any other cannot be run, because the
// end of that goroutine may make main return. c may be nil.
func (c *Calls) Runnable() bool { return c != nil && c.onMain }

// Park calls serve, and returns its result. On the main goroutine, it does not return if Run is called meanwhile. The
// process then exits if serve returns. c may be nil.
func (c *Calls) Park(serve func() error) error {
	if !c.Runnable() || currentGoroutine() != c.goroutine {
		return serve()
	}

	result := make(chan error)
	go func() {
		err := serve()
		select {
		case result <- err:
		case <-c.begun:
			c.exit(err)
		}
	}()

	var err error
	select {
	case err = <-result:
	case <-c.unwind:
		runtime.Goexit()
	}
	c.signals.release()
	close(c.returned)
	return err
}

// exit ends the process in place of main, whose goroutine is gone or ending. err is the result of serving.
func (c *Calls) exit(err error) {
	select {
	case <-c.finished:
	case <-time.After(exitLimit):
		err = errors.Join(err, errUnfinished)
	}

	if err != nil {
		c.log.Error("the server exits", "error", err)
		os.Exit(1)
	}
	panicOnExit0(false)
	os.Exit(0)
}

var errUnfinished = errors.New("the deferred calls of main have not finished")

// Run runs the deferred calls, unless that is done, and waits for them until the deadline of ctx. A cancellation does
// not end the wait, because a shutdown needs these calls too.
//
// If supervised is true, os.Exit(0) panics meanwhile. Many supervisors take that status for an intended stop, and would
// leave the server down.
func (c *Calls) Run(ctx context.Context, supervised bool) error {
	panicOnExit0(supervised)
	defer panicOnExit0(false)
	c.start.Do(c.begin)

	var overdue <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		overdue = time.After(time.Until(deadline))
	}

	stopRequested := c.signals.requested.Done()
	for {
		select {
		case <-c.finished:
			return nil
		case <-c.returned: // the server is shutting down, and main runs its deferred calls itself
			return nil
		case <-stopRequested: // an exit is intended now
			panicOnExit0(false)
			stopRequested = nil
		case <-overdue:
			c.log.Warn("a deferred call of main has not returned; if it waits for a statement that follows the "+
				"server, defer that statement too", "stack", c.goroutine.stack())
			return fmt.Errorf("%w; the server's log has their stack", errUnfinished)
		}
	}
}

// begin makes the parked goroutine run its deferred calls.
func (c *Calls) begin() {
	c.signals.catch() // the calls may remove the application's own handler
	c.unwinding.Store(true)

	select {
	case c.unwind <- struct{}{}:
	case <-c.returned:
		c.unwinding.Store(false)
		c.signals.release()
		return
	}
	close(c.begun)

	go func() {
		defer close(c.finished)
		if !c.goroutine.endsWithin(patience) {
			c.signals.sendOwn()
			c.goroutine.endsWithin(forever)
		}
	}()
}

// Restarting reports whether the calls have begun for a restart, and nobody has sent a stop signal. Whatever the
// application does then to shut down is no request to stop the server. c may be nil.
func (c *Calls) Restarting() bool {
	return c.Runnable() && c.unwinding.Load() && c.signals.requested.Err() == nil
}

// SignalledItself reports whether this process has sent itself SIGTERM. c may be nil.
func (c *Calls) SignalledItself() bool { return c != nil && c.signals.sent.Load() }

// CatchStopSignals is for a server whose context ends at SIGTERM and SIGINT. It ensures that a signal which arrives
// just before the deferred calls is not taken for their cancellation of that context. c may be nil.
func (c *Calls) CatchStopSignals() {
	if c.Runnable() {
		c.signals.catch()
	}
}

// Shield returns a context that ends with ctx until the deferred calls begin. From then on, only SIGTERM or SIGINT
// from outside ends it. c may be nil.
func (c *Calls) Shield(ctx context.Context) (context.Context, context.CancelFunc) {
	if !c.Runnable() {
		return ctx, func() {}
	}

	inner, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	follow := func() {
		if ctx.Err() != nil && !c.Restarting() {
			cancel(context.Cause(ctx))
		}
	}
	stopFollowing := context.AfterFunc(ctx, follow)
	stopListening := context.AfterFunc(c.signals.requested, func() { cancel(nil) })
	follow()

	return shielded{Context: inner, follow: follow}, func() {
		stopFollowing()
		stopListening()
		cancel(nil)
	}
}

// A shielded context learns of its parent's end through a goroutine, but Err does not wait for that.
type shielded struct {
	context.Context
	follow func()
}

func (s shielded) Err() error {
	s.follow()
	return s.Context.Err()
}
