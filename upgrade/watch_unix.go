//go:build unix

package upgrade

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/watchdog"
)

// watched starts a process that watches the next program, if there is to be one,
// and returns when it does. unwatch ends it again; it may be called repeatedly.
func (o *Orchestrator) watched(ctx context.Context) (unwatch func(), err error) {
	if !o.watches() {
		return func() {}, nil
	}
	s := o.started
	s.Life.Over()                        // there is one at most
	confirm := o.journal().Guard.Confirm // what the next program keeps to, too
	k, err := watchdog.Start(ctx, s, watchdog.Config{Confirm: confirm, Stop: o.c.DrainTimeout + o.c.StopTimeout})
	if err != nil {
		return nil, fmt.Errorf("start the process that watches the next program: %w", err)
	}
	k.Lend = o.c.Restart.Lend
	s.Life.Set(k)
	o.c.Logger.Info("a process of this program watches the next one until that is confirmed", "pid", k.Watcher, "confirm_timeout", confirm)
	return s.Life.Over, nil
}
