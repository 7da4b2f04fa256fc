package service

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// Boot reads the journal, which may roll back, prepares the data and takes the sockets over. A second call does
// nothing, because many methods call it implicitly.
func (s *Service) Boot(c *Config) error {
	if s.booted != nil {
		return nil
	}
	if c.Product == "" || c.Version == "" {
		return c.errorf("Config.Product and Config.Version are required: archives name the product they are for")
	}
	if secret.IsKey(c.dir()) { // a secret key was given in place of the path
		return c.errorf("Config.Dir and %s name a directory: %w", c.dirVariable(), secret.ErrKey)
	}

	if c.Upgrade.Logger == nil {
		c.Upgrade.Logger = hclog.Default().Named("upgrade")
	}
	s.log.set(c.Upgrade.Logger)

	// The barrier in the upgrade directory keeps a binary from starting on data that it cannot use. Prefer the barrier
	// that the old process has passed on, and pass it on in turn.
	dataBarrier := cmp.Or(barrier.Take(), barrier.Barrier{Dir: Absolute(c.dir())})
	dataBarrier.Pass()

	// upgrade.Boot does not return if it rolls back.
	var err error
	c.Started, err = upgrade.Boot(c.identity())
	if err != nil {
		cutoff.Log(c.Upgrade.Logger).Warn("the server is serving, but cannot upgrade itself", "error", err)
	}
	if err := dataBarrier.Admit(context.Background(), c.Version, c.Started.Program.Digest); err != nil {
		return c.errorf("%w", err)
	}

	c.Started.InFleet(c.Fleet)
	data := c.Data
	if opened := openedData(c); opened != "" {
		// A copy would be worthless, and restoring one would replace a file that is open.
		data = datacopy.Config{}
		noteLateData(c, opened+" was opened before Boot, so Config.Data counts as unset")
	}
	if err := s.prepareData(c, data); err != nil {
		return c.errorf("%w", err)
	}

	// Take the sockets over from the previous binary.
	socketConfig := c.Restart
	socketConfig.AcceptWhenReady = true // Run calls Ready
	if socketConfig.Logger == nil {
		socketConfig.Logger = &s.log
	}
	c.Sockets, err = restart.New(socketConfig)
	if err != nil {
		return c.errorf("%w", err)
	}
	s.meter.Store(c.Sockets.Exec().Traffic)

	// The application may open its data next, and hang. An automatic rollback in that time needs a restart method.
	c.Started.LeavesBy(c.Sockets.Exec())

	s.booted = &bootSettings{data: c.Data, listen: c.Restart.ListenConfig, limits: c.restartLimits()}
	return nil
}

// prepareData copies the application's data before a new binary's trial, or checks and if necessary restores it after a
// rollback. It does nothing without Config.Data, and excludes the library's own files.
func (s *Service) prepareData(c *Config, data datacopy.Config) error {
	if data.Path == "" {
		return nil
	}

	data.Version = c.Version
	dir := Absolute(c.dir()) // it may be inside the data directory, or be that directory
	data.Skip = append(slices.Clip(data.Skip), dir, filepath.Join(dir, archivesName), filepath.Join(dir, recordName),
		filepath.Join(dir, feedName))
	if data.Logger == nil {
		data.Logger = &s.log
	}

	s.data = datacopy.New(data)
	return s.data.Prepare(c.Started)
}
