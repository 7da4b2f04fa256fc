package main

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// restarts are the valid values of --restart.
var restarts = []string{"exec", "hand-over", "exit"}

// method returns the restart method that --restart selects.
func (s *server) method(sockets *restart.Sockets) restart.Method {
	switch s.restart {
	case "hand-over":
		return s.handOver(sockets)
	case "exit":
		return restart.Exit(restart.ExitConfig{Trust: s.supervised, Sockets: sockets})
	default:
		return sockets.Exec()
	}
}

// handOver returns the restart method that passes the sockets to a new process.
func (s *server) handOver(sockets *restart.Sockets) restart.Method {
	method := sockets.HandOver(restart.HandOverConfig{
		Release:   s.release,
		Reacquire: s.reacquire,
		Trust:     s.supervised,
	})

	// A hand-over does its own draining, without the Drain hook, so the compaction has to happen here.
	startNext := method.Restart
	method.Restart = func(ctx context.Context, path string) error {
		s.compact()
		return startNext(ctx, path)
	}
	return method
}

// drain returns the Drain hook, which compacts the data before it drains the sockets. Compaction pauses clients
// briefly, but spares them the wait while the next binary replays the whole history.
func (s *server) drain(sockets *restart.Sockets) func(context.Context) (func(), error) {
	return func(ctx context.Context) (func(), error) {
		s.compact()
		return sockets.Drain(ctx)
	}
}

// watch returns the watchdog mode, which is off with --supervised.
func (s *server) watch() upgrade.Watch {
	if s.supervised {
		return upgrade.WatchNever // the library cannot detect every supervisor
	}
	return upgrade.WatchAuto
}
