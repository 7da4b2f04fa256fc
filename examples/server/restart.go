package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// restarts are the ways in which the server starts over with a new program.
var restarts = []string{"exec", "hand-over", "exit"}

func (s *server) checkRestart() error {
	if !slices.Contains(restarts, s.restart) {
		return fmt.Errorf("--restart %q: say %s", s.restart, strings.Join(restarts, ", "))
	}
	return nil
}

// method is how the server starts over.
func (s *server) method(sockets *restart.Sockets) restart.Method {
	switch s.restart {
	case "hand-over":
		m := sockets.HandOver(restart.HandOverConfig{Release: s.release, Reacquire: s.reacquire, Trust: s.supervised})
		handOver := m.Restart
		m.Restart = func(ctx context.Context, path string) error {
			s.compact() // a hand-over drains by itself
			return handOver(ctx, path)
		}
		return m
	case "exit":
		return restart.Exit(restart.ExitConfig{Trust: s.supervised, Sockets: sockets})
	}
	return sockets.Exec()
}

// drain compacts the data, and then lets the clients leave. That is a short pause of its
// own; otherwise they would wait for the next program to read all the history.
func (s *server) drain(sockets *restart.Sockets) func(context.Context) (func(), error) {
	return func(ctx context.Context) (func(), error) {
		s.compact()
		return sockets.Drain(ctx)
	}
}

// watch is whether a new program needs somebody to watch it.
func (s *server) watch() upgrade.Watch {
	if s.supervised {
		return upgrade.WatchNever // a supervisor may not be seen from here
	}
	return upgrade.WatchAuto
}
