package restart

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// Exec is the Method that replaces the program in place. PID, arguments, working
// directory, sockets and supervisor stay the same. Once the new program runs, nobody can
// undo it. Exec works with sockets or without. Call Drain before it: requests that it
// cuts are counted.
//
// Restart returns only if it has failed. Then everything is as before, and undo of the
// drain lets the server serve on. The new program gets the arguments and the directory
// with which this one was started, even if os.Args or the working directory have changed
// since, and the present environment. If main begins with upgrade.Probe, it also gets the
// umask of the start, and the variables that were removed since. Interval timers are
// stopped, such as that of a CPU profile. Children live on. Deferred functions do not run.
//
// On Linux SIGHUP, SIGUSR1 and SIGUSR2 are ignored until the new program calls
// signal.Notify: each would kill a program that has no handler yet. SIGTERM and SIGINT
// end it, as they should. On other systems signals act as on any program that starts.
func (s *Sockets) Exec() Method {
	return Method{
		Name:  "exec",
		Check: s.checkExec,
		Warnings: func(ctx context.Context) []error {
			return append(s.warnings(ctx), s.drainWarnings(ctx, s.stops.attached())...)
		},
		Restart: s.restartExec,
		Confirm: s.Confirm, // the program before may have handed over
		InPlace: true,
		Lend:    s.lend,
		Alone:   isUnsupervised,
		Policy:  checkPolicy,
		Last:    s.Last,
		Traffic: s.meter,

		KeepSockets: s.keepSockets,
	}
}

// restartCost is the word to the next program: what the restart costs.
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

// beginRestart lets one restart at a time through.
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
