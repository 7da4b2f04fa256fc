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

// A program that is put back from within serves: it leaves as before any other
// restart, if the host has said how (Config) and has called Run. But it is no
// good, and may hang in any of this; then it goes on without.

// errEnding is why a program that was put back is not started: the process ends,
// and whoever starts the server next starts that one.
var errEnding = errors.New("the server is shutting down")

// A Server is what is around a program on trial: how it leaves. New fills it in.
type Server struct {
	Log interface {
		Warn(msg string, args ...any)
		Error(msg string, args ...any)
	}
	Leave  func()                                       // Run takes no more part
	Parks  func() bool                                  // waits for that, and reports whether it is so
	Drain  func(context.Context) (undo func())          // undo is never nil
	Stop   func(context.Context)                        // of the host
	Stops  bool                                         // stop does something: there is no way back after it
	Dead   func(why error)                              // Run returns why
	Become func(ctx context.Context, path string) error // with the sockets; may be nil
	Back   Back                                         // nil where the host has no Replacer of its own
}

// Hosted notes how the server leaves.
func (t *trial) Hosted(h *Server) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.app = h
}

// server returns how the server leaves, nil before New.
func (t *trial) server() *Server {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.app
}

// running returns the server if its Run was called, and otherwise nil.
func (t *trial) running() *Server {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ran {
		return nil
	}
	return t.app
}

// execFunc is how the process becomes another program with its sockets; nil if there
// is no such way.
func (t *trial) execFunc() func(ctx context.Context, path string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.app == nil {
		return nil
	}
	return t.app.Become
}

// reexec starts the program that was put back in place of this process. It returns
// only if that failed. A host that was stopped cannot go on then, and Run returns;
// any other serves on, and takes no more part in upgrades.
func (s *Started) reexec(why journal.Failure) error {
	undo, err := s.stopApplication(why)
	if err != nil {
		s.Life.Over()
		return err
	}
	err = s.StartOver()
	h := s.Trial.running()
	if h == nil || !h.Stops {
		s.Life.Over()
		undo()
		if h != nil {
			h.Log.Error("the previous binary was restored, but could not be started; start the server again", "error", err)
		}
		return err
	}
	// Whoever watches is not told that it is over: it sees the end of this process, and
	// starts what is in place.
	h.Dead(fmt.Errorf("the previous binary was restored and the application stopped, but the binary could not be started: %w; start the server again", err))
	if !h.Parks() {
		s.Exit(1)
	}
	return err
}

// stopApplication lets the clients finish and stops the host, where that has come to Run.
// undo lets clients in again. The error is errEnding.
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
	h.Parks() // what it is at may be a Drain of its own
	undo = h.Drain(ctx)
	if s.exiting() {
		return undo, errEnding // by a stop of its own
	}
	if s.Trial.hangs.Load() {
		h.Stop(cutoff.Hang(ctx))
	} else {
		h.Stop(ctx)
	}
	if s.exiting() {
		return undo, errEnding
	}
	return undo, nil
}

// exiting reports whether somebody else exiting the process.
func (s *Started) exiting() bool {
	select {
	case <-s.Trial.Over:
	case <-s.Process.Gone:
	default:
		return false
	}
	return true
}

// heartbeat cancels ctx when somebody else ends the process, and until then has who
// watches it know that it is being put back.
func (s *Started) heartbeat(ctx context.Context, cancel context.CancelCauseFunc) {
	again := time.NewTicker(RollbackTimeout / 4)
	defer again.Stop()
	for {
		select {
		case <-again.C:
			s.Life.Say(WordReturns)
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

// WaitsEnv tells a program that the one before it waits until it is confirmed, and takes
// over again if it comes to nothing: "<pid>:<boot id>". The process is the parent of who
// is meant: the one that waits, or the systemd that both are children of.
const WaitsEnv = "LEADERLAST_WAITS"

// hasStandby reports whether the program before is there to take over again. Once
// it has died nobody is.
func (s *Started) hasStandby(j journal.Journal) bool {
	pid, boot, _ := strings.Cut(s.waits, ":")
	return j.Waits != "" && boot == j.Waits && pid == strconv.Itoa(s.Parent())
}

// yieldToStandby leaves it to the program before to put itself back, and ends this
// process: that one reads why, and sees the end.
func (s *Started) yieldToStandby(why journal.Failure) error {
	fail := func(j *journal.Journal) { j.Failure = why }
	err := s.Ledger.Seal(fail)
	if s.lacksDescriptors(err) { // the exit is enough, and the log has the reason
		err = s.Ledger.SealInMemory(fail)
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
