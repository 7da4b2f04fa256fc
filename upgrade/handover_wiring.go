package upgrade

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/oldproc"
)

// prepareHandOver sets up a restart by hand-over, in which this process passes its sockets to a new one and keeps
// running to finish its work. It returns the object that tracks this process's stage in a hand-over and, if c.Restart
// is such a method, wraps it to update that object.
func (c *Config) prepareHandOver(started *guard.Started) *oldproc.Self {
	self := oldproc.NewSelf(started)
	self.StopTimeout = c.StopTimeout
	self.Packaged = c.packaged
	self.File, _ = c.Tracking.(*tracking.File)
	if files := c.Started.data; files != nil && !files.NoCopy {
		self.Data = files.Path
	}
	if c.Restart.Overlaps {
		c.Restart = self.Attach(c.Restart)
	}
	return self
}

// unfitToServe reports whether this process, the old one of a hand-over, should not serve the clients in place of the
// new one. An operator who skips the check of readiness asks for that too.
func (o *Orchestrator) unfitToServe(ctx context.Context) bool {
	run := o.lastRun()
	skipped := run.Overrides
	if run.Restart.InProgress() && !run.Restart.Drain {
		skipped = run.Restart.Overrides
	}
	if slices.Contains(skipped, precheck.ServerReady) {
		return true
	}
	return o.canary.FailsMostRequests() || o.health.Ready(ctx) != nil
}
