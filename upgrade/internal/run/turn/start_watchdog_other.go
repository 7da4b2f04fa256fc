//go:build !unix

package turn

import "context"

// startWatchdog does nothing, because this platform has no watchdog process.
func (t *Turn) startWatchdog(context.Context) (stop func(), err error) { return func() {}, nil }

// watchRestart does nothing, because this platform has no watchdog process.
func (t *Turn) watchRestart(context.Context) {}

// WatchBake does nothing, because this platform has no watchdog.
func (t *Trial) WatchBake(context.Context) {}
