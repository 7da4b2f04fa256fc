package guard

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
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
func (t *trial) SetServer(h *Server) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.app = h
}

// server returns the application's shutdown hooks, or nil before they are registered.
func (t *trial) server() *Server {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.app
}

// running returns the hooks with which a rollback drains and stops the application, or nil if the application has not
// called Run yet.
func (t *trial) running() *Server {
	if !t.hasRun() {
		return nil
	}
	return t.server()
}

// execFunc returns the function that execs a binary with the application's sockets, or nil if there is none.
func (t *trial) execFunc() func(ctx context.Context, path string) error {
	if h := t.server(); h != nil {
		return h.Exec
	}
	return nil
}

// reexec shuts down the application and execs the installed binary, as the last step of a rollback. It returns only on
// failure. If the application was stopped, Run then returns an error. Otherwise it keeps serving, but takes no further
// part in upgrades.
func (s *Started) reexec(why journal.Failure) error {
	undo, err := s.stopApplication(why)
	if err != nil {
		s.Watchdog.Over()
		return err
	}
	err = s.StartOver()
	h := s.Trial.running()
	if h == nil || !h.Stops {
		s.Watchdog.Over()
		undo()
		if h != nil {
			h.Log.Error("the previous binary was restored, but could not be started; start the server again", "error", err)
		}
		return err
	}
	// Leave the watchdog running, so that it starts the installed binary when this process exits.
	h.Dead(fmt.Errorf("the previous binary was restored and the application stopped, but the binary could not be started: %w; start the server again", err))
	if !h.AwaitParked() {
		s.Exit(1)
	}
	return err
}

// stopApplication drains clients and stops the application for a rollback, if Run has been called. undo admits clients
// again. It returns errEnding if the process is already shutting down.
func (s *Started) stopApplication(why journal.Failure) (undo func(), err error) {
	h := s.Trial.running()
	if h == nil {
		return func() {}, nil
	}
	h.Log.Warn("this binary has failed, rolling back to the previous one", "which", why.Why)
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	go s.heartbeat(ctx, cancel)
	h.Leave()
	h.AwaitParked() // Run may be in the middle of its own Drain

	// If requests hang, waiting for them only prolongs the outage, and Stop will probably hang too.
	hooks := ctx
	if s.Trial.hangs.Load() {
		hooks = cutoff.Hang(ctx)
	}
	undo = h.Drain(hooks)
	if s.exiting() {
		return undo, errEnding // the application stops itself
	}
	h.Stop(hooks)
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
	case <-s.Process.Gone:
	default:
		return false
	}
	return true
}

// heartbeat keeps notifying the watchdog that a rollback is in progress, until ctx is done. It cancels ctx if the
// process begins to shut down for another reason.
func (s *Started) heartbeat(ctx context.Context, cancel context.CancelCauseFunc) {
	again := time.NewTicker(RollbackTimeout / 4)
	defer again.Stop()
	for {
		select {
		case <-again.C:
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

// WaitsEnv informs the new process of a hand-over that the old one stands by until it is confirmed, and takes over if
// it fails: "<pid>:<boot id>". pid is the parent of the intended recipient: the old process, or systemd if both are its
// children.
const WaitsEnv = "LEADERLAST_WAITS"

// hasStandby reports whether the old process of a hand-over is still alive and waiting to take over again. If so, a
// failing binary only has to exit, and that process rolls back.
func (s *Started) hasStandby(j journal.Journal) bool {
	pid, boot, _ := strings.Cut(s.waits, ":")
	return j.Waits != "" && boot == j.Waits && pid == strconv.Itoa(s.Parent())
}

// yieldToStandby records the failure in the journal, stops the application and exits. The old process of the hand-over
// sees the exit and performs the rollback.
func (s *Started) yieldToStandby(why journal.Failure) error {
	fail := func(j *journal.Journal) { j.Failure = why }
	err := s.Journal.Seal(fail)
	if s.lacksDescriptors(err) { // the exit is enough, and the log has the reason
		err = s.Journal.SealInMemory(fail)
	}
	if err != nil {
		return fmt.Errorf("upgrade: %s, and the previous process could not be notified: %w", s.describeFailure(why), err)
	}
	if _, err := s.stopApplication(why); err != nil {
		return fmt.Errorf("upgrade: %s: %w", s.describeFailure(why), err)
	}
	s.Trial.End()
	s.Exit(1)
	return fmt.Errorf("upgrade: %s; the previous process takes over again", s.describeFailure(why))
}
