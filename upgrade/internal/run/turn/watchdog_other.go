//go:build !unix

package turn

import "context"

func (t *Turn) startWatchdog(context.Context) (stop func(), err error) { return func() {}, nil }

// WatchBake does nothing: there is no watchdog here.
func (t *Trial) WatchBake(context.Context) {}
