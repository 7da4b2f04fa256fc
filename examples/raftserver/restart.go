package main

import (
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// restarts are the valid values of --restart. Hand-over is not offered, because two processes cannot share a raft log.
var restarts = []string{"exec", "exit"}

// method returns the restart method that --restart selects.
func (s *server) method(sockets *restart.Sockets) restart.Method {
	if s.restart == "exit" {
		return restart.Exit(restart.ExitConfig{Trust: s.supervised, Sockets: sockets})
	}
	return sockets.Exec()
}

// watch returns the watchdog mode, which is off with --supervised.
func (s *server) watch() upgrade.Watch {
	if s.supervised {
		return upgrade.WatchNever // the library cannot detect every supervisor
	}
	return upgrade.WatchAuto
}
