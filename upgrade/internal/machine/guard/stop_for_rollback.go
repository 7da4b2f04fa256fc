package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A binary that rolls itself back may be serving clients. If the application has called Run, it shuts down as for any
// restart. Since a faulty binary may hang in any step, the rollback continues without a step that times out.

// errEnding means that the restored binary was not started because the process is shutting down. It runs at the
// server's next start.
var errEnding = errors.New("the server is shutting down")

// A Server holds the hooks with which the guard shuts down the application for a rollback. upgrade.New fills it in.
type Server struct {
	Log interface {
		Warn(msg string, args ...any)
		Error(msg string, args ...any)
	}
	Leave       func()                                       // asks Run to stop participating in upgrades
	AwaitParked func() bool                                  // waits for Leave to take effect; false if it does not
	Drain       func(context.Context) (undo func())          // undo is never nil
	Stop        func(context.Context)                        // stops the application
	Stops       bool                                         // the application cannot resume after Stop
	Dead        func(why error)                              // makes Run return why
	Exec        func(ctx context.Context, path string) error // execs path with the sockets; may be nil
	Back        RestoreFunc                                  // nil without a custom Replacer
}

// SetServer registers the application's shutdown hooks.
func (t *trial) SetServer(server *Server) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.app = server
}

// server returns the application's shutdown hooks, or nil before they are registered.
func (t *trial) server() *Server {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.app
}

// runningServer returns the hooks with which a rollback drains and stops the application, or nil if the application
// has not called Run yet.
func (t *trial) runningServer() *Server {
	if !t.hasRun() {
		return nil
	}
	return t.server()
}

// execFunc returns the function that execs a binary with the application's sockets, or nil if there is none.
func (t *trial) execFunc() func(ctx context.Context, path string) error {
	if server := t.server(); server != nil {
		return server.Exec
	}
	return nil
}

// reexec shuts down the application and execs the installed binary, as the last step of a rollback. It returns only on
// failure. If the application was stopped, Run then returns an error. Otherwise it keeps serving, but takes no further
// part in upgrades.
func (s *Started) reexec(why journal.Failure) error {
	undoDrain, err := s.stopApplication(why)
	if err != nil {
		s.Watchdog.Over()
		return err
	}

	err = s.StartOver()

	// The exec has failed. An application that can resume keeps serving.
	server := s.Trial.runningServer()
	canResume := server == nil || !server.Stops
	if !canResume {
		s.exitAfterFailedExec(server, err)
		return err
	}

	s.Watchdog.Over()
	undoDrain()
	if server != nil {
		server.Log.Error("the previous binary was restored, but could not be started; start the server again",
			"error", err)
	}
	return err
}

// exitAfterFailedExec makes the process exit, because its application has stopped for good and the exec has failed with
// execErr. It leaves the watchdog running, so that the watchdog then starts the installed binary.
func (s *Started) exitAfterFailedExec(server *Server, execErr error) {
	server.Dead(fmt.Errorf("the previous binary was restored and the application stopped, "+
		"but the binary could not be started: %w; start the server again", execErr))
	if !server.AwaitParked() {
		s.Exit(1) // Run hangs, and would never return that error
	}
}

// stopApplication drains clients and stops the application for a rollback, if Run has been called. undo admits clients
// again. It returns errEnding if the process is already shutting down.
func (s *Started) stopApplication(why journal.Failure) (undo func(), err error) {
	server := s.Trial.runningServer()
	if server == nil {
		return func() {}, nil
	}
	server.Log.Warn("this binary has failed, rolling back to the previous one", "which", why.Why)

	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	go s.heartbeat(ctx, cancel)

	server.Leave()
	server.AwaitParked() // Run may be in the middle of its own Drain

	// If requests hang, waiting for them only prolongs the outage, and Stop will probably hang too.
	hookCtx := ctx
	if s.Trial.hangs.Load() {
		hookCtx = cutoff.Hang(ctx)
	}

	undo = server.Drain(hookCtx)
	if s.exiting() {
		return undo, errEnding // the application stops itself
	}

	server.Stop(hookCtx)
	if s.exiting() {
		return undo, errEnding
	}
	return undo, nil
}

// exiting reports whether the trial has ended or the process is gone. During a rollback, that means a shutdown is
// already in progress.
func (s *Started) exiting() bool {
	select {
	case <-s.Trial.Over:
		return true
	case <-s.Process.Gone:
		return true
	default:
		return false
	}
}

// heartbeat keeps notifying the watchdog that a rollback is in progress, until ctx is done. It cancels ctx if the
// process begins to shut down for another reason.
func (s *Started) heartbeat(ctx context.Context, cancel context.CancelCauseFunc) {
	ticker := time.NewTicker(RollbackTimeout / 4)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			s.Watchdog.Say(MsgRollingBack)
		case <-s.Trial.Over:
			cancel(errEnding)
		case <-s.Process.Gone:
			cancel(errEnding)
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
	}
}
