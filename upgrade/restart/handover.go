package restart

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"
)

// Limits of a hand-over where HandOverConfig gives none.
const (
	DefaultReadyTimeout   = time.Minute
	DefaultConfirmTimeout = time.Hour
	DefaultLinger         = 2 * time.Minute
)

const defaultMaxOld = 5

// Until says how far the successor must be before this process lets go.
type Until int

const (
	// UntilConfirmed waits for Confirm of the successor.
	UntilConfirmed Until = iota
	// UntilReady waits for its Ready only.
	UntilReady
)

// A HandOverConfig says how this process hands over to the next program, its successor.
// The zero value fits a server of which two can run at the same time.
type HandOverConfig struct {
	// Until says when there is no way back any more. New connections go to the successor
	// from its Ready on. Until it is Confirmed, this process can take them over again.
	Until Until

	// ReadyTimeout is how long the successor may take until Ready. DefaultReadyTimeout if
	// 0.
	ReadyTimeout time.Duration

	// ConfirmTimeout is how long it may take from there until it is confirmed. It has to
	// be longer than the limit after which a successor that is not healthy ends itself.
	// Unlike that limit, it also counts time in which the successor cannot read the record.
	// DefaultConfirmTimeout if 0.
	ConfirmTimeout time.Duration

	// Linger is how long this process may finish its sessions and jobs after the successor is
	// confirmed. It may be hours: new clients go to the successor, and further restarts
	// do not wait. HTTP clients are asked to leave with their next answer. Connections that
	// are open at the end are closed and counted. Stop functions then have
	// upgrade.Config.StopTimeout more, and at least a minute. DefaultLinger if 0.
	//
	// After SIGTERM, in a rollback, and when the engine stops this process, connections have
	// only Config.DrainBound, and stop functions five seconds more. A SIGTERM under systemd
	// leaves connections only Config.Quiet, since a restart of the unit waits for this process.
	Linger time.Duration

	// MaxOld is how many old processes may finish their work at the same time; 5 if 0. Beyond
	// that the oldest is stopped. It applies only to restarts by an upgrade.Orchestrator.
	MaxOld int

	// Release lets go of what two processes cannot have at the same time, such as a
	// locked store. The server is drained before, and clients wait until the successor is
	// Ready. If Release fails, it must have let go of nothing. In a rollback it has a
	// minute; if it fails or hangs there, the engine restarts by exec instead.
	//
	// Reacquire is required with it, and takes everything back. It is called within a
	// minute after the successor has ended.
	Release   func(ctx context.Context) error
	Reacquire func(ctx context.Context) error

	// Stop closes stores and ends child processes, just before this process ends. It has
	// upgrade.Config.StopTimeout, and at least a minute.
	Stop func(ctx context.Context) error

	// Trust: the operator vouches that whoever watches this process, other than
	// systemd, follows to its successor, by a PID file for instance. It also permits a
	// hand-over in the command of a terminal, whose successor then survives SIGHUP.
	Trust bool
}

func (c HandOverConfig) withDefaults() HandOverConfig {
	c.ReadyTimeout = cmp.Or(c.ReadyTimeout, DefaultReadyTimeout)
	c.ConfirmTimeout = cmp.Or(c.ConfirmTimeout, DefaultConfirmTimeout)
	c.Linger = cmp.Or(c.Linger, DefaultLinger)
	c.MaxOld = cmp.Or(c.MaxOld, defaultMaxOld)
	return c
}

func (c HandOverConfig) check() error {
	switch {
	case c.ReadyTimeout < 0 || c.ConfirmTimeout < 0 || c.Linger < 0 || c.MaxOld < 0:
		return fmt.Errorf("negative ReadyTimeout, ConfirmTimeout, Linger or MaxOld: %w", os.ErrInvalid)
	case c.Until != UntilConfirmed && c.Until != UntilReady:
		return fmt.Errorf("no such Until: %d: %w", c.Until, os.ErrInvalid)
	case (c.Release == nil) != (c.Reacquire == nil):
		return fmt.Errorf("the hooks Release and Reacquire must be set together: %w", os.ErrInvalid)
	}
	return nil
}

// HandOver is the Method that starts the next program, the successor, beside this one.
// This process ends when the successor serves. Sockets, arguments, directory and
// environment are passed on as with Exec; the PID is another. The successor is a child of
// this process, or of the systemd that has started this one. Unix only.
//
// Until the successor calls Ready it accepts nothing, and this process serves on. With
// Release, clients wait in the queue of the kernel instead. From Ready on new connections
// go to the successor. When it is confirmed (see Until), this process tells systemd that
// the successor is the main process, waits for its own clients to leave, calls the stops of
// AttachStop and then Stop, and exits with status 0. So Restart does not return, and deferred
// functions do not run. The host must not end the process meanwhile because it has no clients.
//
// If the successor ends, or is not in time, or if ctx ends, the way back is taken:
//
//   - the successor is ended (SIGTERM, and SIGKILL a few seconds later);
//   - this process gets back what it has released, and serves on;
//   - the error says how the successor ended.
//
// Only the connections that the successor had accepted are lost, unless it drained. If
// Reacquire fails, the error wraps ErrNotReacquired, and the server stays drained.
// Clients in the queue then wait for the program that is started next, by Exec for
// example.
//
// The error is ErrDraining if another restart is under way, or if the previous program
// can still take over again. If this process is killed, the successor goes on alone, and serves
// as soon as it is ready.
//
// Packet connections and files are open in both processes. What one of them reads from a
// packet connection the other does not see: stop reading when Draining is closed, and
// begin after Ready.
//
// Whoever watches the process must be able to follow to the next one. So Check refuses if
// this is process 1 of a container, which would end with it; under systemd without
// NOTIFY_SOCKET; under others that cannot follow; and if this process is the command of a
// terminal, which would close with it (see Trust).
//
// SIGHUP does not stop the successor before its Ready. On Linux, the successor is the first
// process to be killed if memory runs out, until it is confirmed.
func (s *Sockets) HandOver(c HandOverConfig) Method {
	var confirmTimeout time.Duration
	if c.Until == UntilConfirmed {
		confirmTimeout = c.withDefaults().ConfirmTimeout
	}
	return Method{
		Name:  "hand-over",
		Check: func(ctx context.Context, path string) error { return s.checkHandOver(ctx, c.withDefaults(), path) },
		Warnings: func(ctx context.Context) []error {
			list := slices.Concat(s.warnings(ctx), s.socketWarnings(), trackingWarnings(ctx, c.Trust))
			if c.Release == nil { // there is no drain that could fail
				return append(list, s.lockWarnings(ctx)...)
			}
			return append(list, s.drainWarnings(ctx, false)...)
		},
		Restart:  func(ctx context.Context, path string) error { return s.restartHandOver(ctx, c.withDefaults(), path) },
		Overlaps: true,
		Confirm:  s.Confirm,
		Become:   s.restartExec,
		NextParent: func() int {
			pid, _ := nextParent()
			return pid
		},
		Lend:   s.lend, // for the watchdog of a bake time
		Alone:  isUnsupervised,
		Policy: checkPolicy,
		Last:   s.Last,

		KeepSockets: s.keepSockets, // for Become

		Traffic:        s.meter,
		ConfirmTimeout: confirmTimeout,
	}
}
