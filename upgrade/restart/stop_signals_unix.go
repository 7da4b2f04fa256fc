//go:build unix

package restart

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// stopSignals receives SIGTERM and SIGINT during a restart. A signal that reached the application's handler just before
// the exec would otherwise be lost, and the new binary would keep running.
type stopSignals chan os.Signal

// signalGrace is the time that the application gets to cancel its context after a signal.
const signalGrace = 5 * time.Second

// catchStopSignals starts catching SIGTERM and SIGINT, so that a shutdown request during a restart is not lost.
func catchStopSignals() stopSignals {
	e := make(stopSignals, 1)
	signal.Notify(e, syscall.SIGTERM, syscall.SIGINT)
	return e
}

// err checks for a shutdown request just before the exec. It gives the application time to cancel ctx in response to a
// signal, and returns the cause if it does. Otherwise it raises a caught signal again, which terminates the process.
func (e stopSignals) err(ctx context.Context) error {
	// signal.Stop returns only after all pending signals have been delivered to their channels.
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGCONT)
	signal.Stop(c)
	// A signal may have arrived at any time before catchStopSignals, so always pause to let its receiver run. Clients
	// wait meanwhile, but the pause cannot precede the drain: until the application has stopped, signals must still
	// reach its handler.
	bound := time.Millisecond
	if len(e) > 0 {
		bound = signalGrace
	}
	if sleepContext(ctx, bound) != nil {
		return context.Cause(ctx)
	}
	e.reraise()
	return nil
}

// release stops catching signals after a failed restart. It raises a caught signal again, unless ctx has ended. The
// shutdown request is thus not lost.
func (e stopSignals) release(ctx context.Context) {
	signal.Stop(e)
	if ctx.Err() == nil {
		e.reraise()
	}
}

// reraise sends the signal that e has caught, if any, to this process again.
func (e stopSignals) reraise() {
	select {
	case sig := <-e:
		_ = syscall.Kill(os.Getpid(), sig.(syscall.Signal))
	default:
	}
}
