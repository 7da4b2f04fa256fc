package restart

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// Exec returns a [Method] that executes the new binary in the current process. PID, arguments, working directory,
// sockets and supervisor stay the same. The restart cannot be undone once the new binary runs. Exec works with or
// without sockets. Call [Sockets.Drain] first: requests that are still in flight are cut, and counted in the [Report].
//
// Restart returns only if it has failed. Nothing has changed then, and the drain's undo function resumes serving. The
// new binary gets the arguments and directory with which this one was started, even if os.Args or the working directory
// have changed since. If main begins with upgrade.Probe, it also gets the original environment and umask. Interval
// timers, such as that of a CPU profile, are stopped. Child processes keep running. Restart itself runs no deferred
// functions; packages httpserver and daemon do that before they call it.
//
// On Linux, SIGHUP, SIGUSR1 and SIGUSR2 are ignored until the new binary calls signal.Notify, because each would kill a
// process that has no handler yet. SIGTERM and SIGINT stop it as usual. On other systems, signals act as on any
// starting process.
func (s *Sockets) Exec() Method {
	return Method{
		Name:  "exec",
		Check: s.checkExec,
		Warnings: func(ctx context.Context) []error {
			return append(s.warnings(ctx), s.drainWarnings(ctx, s.stops.attached())...)
		},
		Restart: s.restartExec,
		Confirm: s.Confirm, // this process may have been started by a hand-over
		InPlace: true,
		Lend:    s.lend,
		Alone:   isUnsupervised,
		Policy:  checkPolicy,
		Last:    s.Last,
		Traffic: s.meter,
		Control: control{s, beforeRestart},

		KeepSockets: s.keepSockets,
	}
}

// restartCost returns the connection counts and drain times of a restart at this moment, to be passed to the new
// binary.
func (s *Sockets) restartCost() predecessor {
	idle, cut, owned := s.countConns()
	p := predecessor{Counts: Report{
		Retired:  int(s.retired.Load()) + idle,
		Cut:      cut,
		Hijacked: owned,
	}, Paused: instantNow()}
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.drain; d != nil && d.paused != (instant{}) {
		p.Counts.Waited = d.waited
		p.Paused = d.paused
	}
	return p
}

// beginRestart marks a restart as in progress until endRestart. It fails with ErrDraining if another one is in
// progress, or if the old process of a hand-over still stands by to replace this one. A rollback ends that standby
// first.
func (s *Sockets) beginRestart(ctx context.Context, method string) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("restart: %s: %w", method, context.Cause(ctx))
	}
	if cutoff.InRollback(ctx) {
		s.releaseParent(ctx)
	}
	if err := s.checkNoStandby(); err != nil {
		return fmt.Errorf("restart: %s: %w", method, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restarting {
		return fmt.Errorf("restart: %s: %w", method, ErrDraining)
	}
	s.restarting = true
	return nil
}

func (s *Sockets) endRestart() {
	s.mu.Lock()
	s.restarting = false
	s.mu.Unlock()
}
