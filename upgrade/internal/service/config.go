package service

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/deferred"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Config is a copy of the public fields of an httpserver.Server or a daemon.Server, which document them. Applications
// change those fields between calls, so each call gets a new copy.
type Config struct {
	Package string // "httpserver" or "daemon"; the prefix of errors

	Product, Version, Variant string

	Keys     []string
	Feed     string
	Dir      string
	NoSocket bool
	API      httpapi.Config
	Data     datacopy.Config
	Upgrade  upgrade.Config
	Restart  restart.Config
	HandOver *restart.HandOverConfig
	Serving  func() error

	Fleet func() upgrade.Fleet // returns the current value, because applications open their database after Boot

	SyncTimeout, ShutdownTimeout, HealthDelay time.Duration

	AfterFramework bool // Boot was left to a framework's start, by which time that may have opened the data

	// Boot sets these, and Upgrade.Logger if that is nil.
	Started *upgrade.Started
	Sockets *restart.Sockets

	// UseDeferredCalls sets these, unless the application has a Stop hook.
	Deferred           *deferred.Calls
	defaultStopTimeout bool

	afterHandOver func(context.Context) error // runs Deferred in the old process; Run sets it if they can run
}

// defaultTimeout is the default of SyncTimeout and ShutdownTimeout.
const defaultTimeout = 10 * time.Second

// ShutdownLimit returns ShutdownTimeout, or its default.
func (c *Config) ShutdownLimit() time.Duration { return cmp.Or(c.ShutdownTimeout, defaultTimeout) }

// APIConfig returns c.API for the engine o, with the defaults that apply on every port.
func (c *Config) APIConfig(o *upgrade.Orchestrator) httpapi.Config {
	api := c.API
	api.Upgrader = o
	if api.Draining == nil {
		api.Draining = c.control().Draining
	}
	if api.Logger == nil {
		api.Logger = c.Upgrade.Logger
	}
	return api
}

func (c *Config) control() socketcontrol.Control { return c.Sockets.Exec().Control }

func (c *Config) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", c.Package, fmt.Errorf(format, args...))
}

func (c *Config) identity() upgrade.Identity {
	return upgrade.Identity{Product: c.Product, Version: c.Version, Variant: c.Variant}
}

// dirVariable returns the name of the environment variable for the upgrade directory, such as HELLO_DIR.
func (c *Config) dirVariable() string { return binfile.Variable(c.Product, "DIR") }

// dir returns the upgrade directory: Dir, or else the environment variable, or else PRODUCT-upgrades.
func (c *Config) dir() string {
	return cmp.Or(c.Dir, os.Getenv(c.dirVariable()), c.Product+"-upgrades")
}

// The names of the archive store, of the record and of the files of the feed in Dir.
const (
	archivesName = "archives"
	feedName     = "feed"
	recordName   = "record.json"
)

// makeDir creates the upgrade directory. Unless NoSocket is set, it fails if other users can access the directory.
func (c *Config) makeDir(dir string) error {
	if err := durable.MkdirAll(dir); err != nil {
		return c.errorf("create the upgrade directory: %w", err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return c.errorf("%w", err)
	}

	// Access to the directory is the socket's only authorization. Windows has no permission bits.
	othersHaveAccess := os.PathSeparator == '/' && info.Mode().Perm()&0o077 != 0
	if othersHaveAccess && !c.NoSocket {
		return c.errorf("other users can access %s, which lets them upgrade this server: "+
			"use a dedicated directory, or: chmod 700 %[1]s", dir)
	}
	return nil
}

// engineConfig returns c.Upgrade with the wiring of a standalone server in its unset fields. It opens the keys, and the
// stores in dir.
func (s *Service) engineConfig(c *Config, url, dir string) (upgrade.Config, error) {
	engine := c.Upgrade
	engine.Started = c.Started
	engine.Feed = cmp.Or(c.Feed, engine.Feed)
	engine.FeedOptions.Dir = cmp.Or(engine.FeedOptions.Dir, filepath.Join(dir, feedName))
	if c.Fleet != nil {
		engine.Fleet = c.Fleet()
	}

	if err := c.openFiles(&engine, dir); err != nil {
		return engine, err
	}
	if engine.Cluster == nil && engine.Fleet == nil {
		engine.Cluster = cluster.Single(cluster.MemberID(c.Product), url)
	}

	// Choose the restart method. The default replaces the binary within this process.
	hasOwnMethod := engine.Restart.Restart != nil
	switch {
	case c.HandOver != nil && hasOwnMethod:
		return engine, c.errorf("Config.HandOver and Config.Upgrade.Restart are both set: remove one of them")
	case c.HandOver != nil:
		c.handOver(&engine)
	case !hasOwnMethod:
		engine.Restart = c.Sockets.Exec()
	}

	s.defaultToSockets(c, &engine)

	if s.data != nil {
		s.attachData(c, &engine)
	}
	return engine, nil
}

// attachData adds the hooks of the data copies to engine. They copy the data after its Stop hook, unless the deferred
// calls of main still follow. The next binary then makes the copy.
func (s *Service) attachData(c *Config, engine *upgrade.Config) {
	if !c.Deferred.Runnable() {
		s.data.Attach(engine)
		return
	}

	stopServers := engine.Stop
	engine.Stop = nil
	s.data.Attach(engine)
	engine.Stop = stopInOrder(engine.Stop, stopServers)
}

// defaultToSockets makes c.Sockets measure the traffic and drain the clients, whatever the restart method is, unless
// engine has its own means for that.
func (s *Service) defaultToSockets(c *Config, engine *upgrade.Config) {
	engine.Restart.Traffic = cmp.Or(engine.Restart.Traffic, c.Sockets.Exec().Traffic)
	s.meter.Store(engine.Restart.Traffic) // the application may have set Sockets without Boot

	if engine.Restart.Control == nil && !engine.Restart.Overlaps {
		engine.Restart.Control = c.control()
	}
	if engine.Drain == nil {
		engine.Drain = c.Sockets.Drain
		c.control().DeclarePlainDrain()
	}
}

// handOver sets u.Restart to a hand-over, which passes the sockets to a new process while the old one finishes its
// work. The old process calls u.Stop last, unless c.HandOver has its own Stop or Release hook. The deferred calls
// of main follow, if they take the place of the application's hook.
func (c *Config) handOver(u *upgrade.Config) {
	handOver := *c.HandOver
	hasOwnHook := handOver.Stop != nil || handOver.Release != nil
	if stop := u.Stop; stop != nil && !hasOwnHook {
		// Stop must run only once: an outdated process calls it, and then restarts if its successor fails.
		var called atomic.Bool
		stopOnce := func(ctx context.Context) error {
			if called.Swap(true) {
				return nil
			}
			return stop(ctx)
		}
		handOver.Stop = stopOnce
		u.Stop = stopOnce
	}
	handOver.Stop = stopInOrder(handOver.Stop, c.afterHandOver)
	u.Restart = c.Sockets.HandOver(handOver)
}
