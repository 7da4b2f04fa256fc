package restart

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"
)

// Defaults for the time limits in [HandOverConfig].
const (
	defaultReadyTimeout   = time.Minute
	defaultConfirmTimeout = time.Hour
	defaultLinger         = 2 * time.Minute
)

const defaultMaxOld = 5

// Until selects how long the old process of a hand-over stands by, ready to take over again if the new process fails.
type Until int

const (
	// UntilConfirmed keeps the old process on standby until the new process calls [Sockets.Confirm].
	UntilConfirmed Until = iota
	// UntilReady keeps the old process on standby only until the new process calls [Sockets.Ready].
	UntilReady
)

// A HandOverConfig configures [Sockets.HandOver], a restart in which a new process, the successor, takes over the
// sockets while the old process finishes its work. The zero value suits a server of which two instances can run at
// once.
type HandOverConfig struct {
	// Until selects when the hand-over becomes final. New connections go to the new process once it calls
	// [Sockets.Ready]. By default, the old process can still take over again until the new one calls [Sockets.Confirm].
	Until Until

	// ReadyTimeout limits the time from the start of the new process until it calls [Sockets.Ready]. If zero, one
	// minute is used. With packages httpserver and daemon, it covers only the time until the server has started. The
	// warm-up that follows, until upgrade.Config.Ready passes, belongs to the trial.
	ReadyTimeout time.Duration

	// ConfirmTimeout limits the time between the new process's calls of [Sockets.Ready] and [Sockets.Confirm]. It must
	// exceed upgrade.Config.ConfirmTimeout, after which an unhealthy new process exits. Unlike that limit, it includes
	// time in which the new process cannot read the shared upgrade record. If zero, one hour is used.
	ConfirmTimeout time.Duration

	// Linger is how long the old process may take to finish its sessions and jobs after the new one is confirmed. It
	// may be hours: new clients go to the new process, and further restarts do not wait. HTTP clients are asked to
	// disconnect with their next response. Connections that are still open at the end are closed and counted. Stop
	// functions then get an additional upgrade.Config.StopTimeout, and at least a minute. If zero, two minutes is used.
	//
	// After SIGTERM, in a rollback, and when the upgrade engine stops the old process, connections get only
	// [Config.DrainBound], and stop functions five seconds more. After a SIGTERM under systemd, connections get only
	// [Config.Quiet], since a restart of the unit waits for this process.
	Linger time.Duration

	// MaxOld is how many old processes may finish their work at the same time; 5 if 0. Beyond
	// that the oldest is stopped. It applies only to restarts by an upgrade.Orchestrator.
	MaxOld int

	// Release, if set, frees resources that two processes cannot hold at once, such as a locked store, before the new
	// process starts. The server is drained first, and clients wait until the new process is ready. If Release fails,
	// it must have freed nothing. In a rollback it has a minute; if it fails or hangs there, the upgrade engine
	// restarts by exec instead.
	Release func(ctx context.Context) error
	// Reacquire reopens the resources that Release freed, after the new process has failed and exited. It has a minute.
	// Release and Reacquire must be set together.
	Reacquire func(ctx context.Context) error

	// Stop, if set, closes stores and stops child processes just before the old process exits. Its time limit is
	// upgrade.Config.StopTimeout, and at least a minute.
	Stop func(ctx context.Context) error

	// Trust permits a hand-over under a supervisor other than systemd. Set it if the supervisor can track the new
	// process, for example by a PID file. It also permits a hand-over in a process that is the command of a terminal;
	// the new process then survives SIGHUP.
	Trust bool
}

func (c HandOverConfig) withDefaults() HandOverConfig {
	c.ReadyTimeout = cmp.Or(c.ReadyTimeout, defaultReadyTimeout)
	c.ConfirmTimeout = cmp.Or(c.ConfirmTimeout, defaultConfirmTimeout)
	c.Linger = cmp.Or(c.Linger, defaultLinger)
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

// HandOver returns a [Method] that starts the new binary in a second process, the successor. This process finishes its
// work and exits once the successor serves. Sockets, arguments, directory and environment are passed on as with
// [Sockets.Exec], but the PID changes. The successor is a child of this process, or of the systemd that started it.
// HandOver works only on Unix.
//
// Until the successor calls [Sockets.Ready], it accepts nothing and this process keeps serving. With
// [HandOverConfig.Release], clients wait in the kernel's queue instead. After Ready, new connections go to the
// successor. When it is confirmed (see [Until]), this process notifies systemd of the new main process, waits for its
// own clients to disconnect, calls the functions of [Sockets.AttachStop] and then [HandOverConfig.Stop], and exits with
// status 0. So Restart does not return, and deferred functions do not run. Meanwhile the application must not exit
// merely because it has no clients.
//
// If the successor exits or times out, or if the context ends, the hand-over is aborted:
//
//   - the successor is stopped (SIGTERM, and SIGKILL a few seconds later);
//   - this process reacquires what it has released, and keeps serving;
//   - the error describes how the successor exited.
//
// Only the connections that the successor had accepted are lost, unless it drained. If Reacquire fails, the error wraps
// [ErrNotReacquired], and the server stays drained. Clients in the queue then wait for the next binary to be started,
// by Exec for example.
//
// The error wraps [ErrDraining] if another restart is in progress, or if the previous process still stands by. If this
// process is killed, the successor continues without it, and serves as soon as it is ready.
//
// Packet connections and files are open in both processes, and each datagram reaches only one of them. Start reading
// after Ready, and stop when [Sockets.Draining] is closed.
//
// The supervisor must be able to track the successor. So Check fails if this is process 1 of a container, which would
// exit with it; under systemd without NOTIFY_SOCKET; under other supervisors; and if this process is the command of a
// terminal, which would close with it. [HandOverConfig.Trust] overrides the last two.
//
// SIGHUP does not stop the successor before it calls Ready. On Linux, the successor is the first process to be killed
// if memory runs out, until it is confirmed.
func (s *Sockets) HandOver(c HandOverConfig) Method {
	// Method.ConfirmTimeout stays 0 unless this process waits for the confirmation.
	var confirmTimeout time.Duration
	if c.Until == UntilConfirmed {
		confirmTimeout = c.withDefaults().ConfirmTimeout
	}

	// A hand-over drains only if it must release resources before the successor starts.
	drain := noDrain
	if c.Release != nil {
		drain = withinRestart
	}

	return Method{
		Name:     "hand-over",
		Check:    func(ctx context.Context, path string) error { return s.checkHandOver(ctx, c.withDefaults(), path) },
		Warnings: func(ctx context.Context) []error { return s.handOverWarnings(ctx, c) },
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
		Control:        control{s, drain},
		ConfirmTimeout: confirmTimeout,
	}
}

// handOverWarnings implements Method.Warnings for HandOver.
func (s *Sockets) handOverWarnings(ctx context.Context, c HandOverConfig) []error {
	list := slices.Concat(s.warnings(ctx), s.socketWarnings(), trackingWarnings(ctx, c.Trust))
	if c.Release == nil { // there is no drain that could fail
		return append(list, s.lockWarnings(ctx)...)
	}

	const stopFollows = false
	return append(list, s.drainWarnings(ctx, stopFollows)...)
}
