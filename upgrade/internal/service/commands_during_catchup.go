package service

import (
	"context"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/upgrade"
)

// CatchUp updates a fleet member to the fleet's target version before the application starts. It calls upgrade.CatchUp
// with the same defaults as Run, and serves the operator's commands meanwhile. Boot must have been called.
func (s *Service) CatchUp(ctx context.Context, c *Config) error {
	s.caughtUpWithoutFleet = c.Fleet() == nil
	if s.caughtUpWithoutFleet {
		return nil
	}
	s.caughtUp = true

	c.Upgrade.Logger = cutoff.Log(c.Upgrade.Logger)
	dir := Absolute(c.dir())
	engine, err := s.engineConfig(c, "", dir)
	if err != nil {
		return err
	}
	if engine.Restart.Overlaps { // no client depends on this process, so it needs no hand-over
		engine.Restart = c.Sockets.Exec()
	}

	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	return upgrade.CatchUp(ctx, engine, func(ctx context.Context, o *upgrade.Orchestrator) {
		if err := s.serveCommands(ctx, c, o, dir); err != nil {
			c.Upgrade.Logger.Warn("no socket for the operator's commands while the server catches up", "error", err)
		}
	})
}

// serveCommands serves the operator's commands until ctx is done. The listeners of Sockets do not accept before Run, so
// it opens its own, unless the previous process has left the socket open.
func (s *Service) serveCommands(ctx context.Context, c *Config, o *upgrade.Orchestrator, dir string) error {
	if c.NoSocket {
		return nil
	}

	path := filepath.Join(dir, socketName)
	if conn, err := dialSocket(ctx, path); err == nil {
		// The previous process has left the socket open.
		return conn.Close()
	}
	_ = os.Remove(path) // if this fails, Listen reports the problem

	const holdRequests = false
	commands, err := s.commandSocket(c, o, dir, holdRequests)
	if err != nil {
		return err
	}
	listener, err := viaShortPath(path, func(addr string) (net.Listener, error) { return net.Listen("unix", addr) })
	if err != nil {
		return err
	}

	go commands.Serve(listener)
	<-ctx.Done()
	return commands.Close()
}
