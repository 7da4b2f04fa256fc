package upgradecmd

import (
	"context"
	"os"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// runInterruptibly runs b until it returns, and prints its result. A signal or --timeout cancels the context of b.
func (s *session) runInterruptibly(ctx context.Context, b body, args []string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if s.timeout > 0 {
		cause := &timeoutCause{"your --timeout of " + humanize.Span(s.timeout) + " ended"}
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, s.timeout, cause)
		defer stop()
	}

	signals, stopSignals := s.Signals()
	defer stopSignals()
	hangUps, stopHangUps := s.hangUps()
	defer stopHangUps()

	result := make(chan error, 1)
	go func() {
		s.warnOfFlags()
		err := s.runBody(ctx, b, args)
		s.reporter.Close()
		result <- err
	}()

	// Wait for b to return, even after cancelling it. Only a signal after an earlier interruption ends the wait early.
	interrupted := false // a signal or a hangup has cancelled b
	for {
		select {
		case err := <-result:
			return s.finish(ctx, err)
		case sig := <-hangUps:
			// One hangup may arrive twice, from the kernel and from the shell, so it never ends the wait.
			cancel(&signalCause{sig})
		case sig := <-signals:
			cancel(&signalCause{sig})
			if interrupted { // b was already cancelled, so stop waiting for it
				return &ExitError{Code: codeOfStop(ctx), Err: context.Cause(ctx)}
			}
		}
		interrupted = true // only a signal or a hangup gets here
	}
}

// hangUps subscribes to the loss of the terminal if the command is a drain, which has to withdraw its request then. Any
// other command simply dies.
func (s *session) hangUps() (c <-chan os.Signal, stop func()) {
	if s.cmd.Name() != "drain" || s.HungUp == nil {
		return nil, func() {}
	}
	return s.HungUp()
}

// onInterrupt sets the message to print if the command is interrupted or times out from now on.
func (s *session) onInterrupt(lines ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interruptLines = lines
}
