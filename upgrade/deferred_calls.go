package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/deferred"
)

// SetDeferredCalls makes a restart call run, which runs the deferred calls of main. run is nil if they cannot run, and
// calls is nil if a Stop hook takes their place. It is exported only for packages httpserver and daemon.
func (s *Started) SetDeferredCalls(calls *deferred.Calls, run func(context.Context) error) {
	s.ensureGuard().Deferred.Store(calls)
	s.runDeferred = run
}

// skipsDeferredCalls reports whether a restart would neither run the deferred calls of main, nor a Stop hook that the
// application has set in their place.
func (c *Config) skipsDeferredCalls() bool {
	if calls := c.Started.ensureGuard().Deferred.Load(); calls != nil {
		return !calls.Runnable()
	}

	// The application has a Stop hook, or wires the library itself. A hand-over has a Stop hook of its own.
	return c.Stop == nil && !c.Restart.Overlaps
}
