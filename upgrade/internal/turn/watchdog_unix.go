//go:build unix

package turn

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/watchdog"
)

// startWatchdog starts a process that watches the next one, if there is to be one, and returns when
// it is ready. stop ends it, and may be called repeatedly.
func (t *Turn) startWatchdog(ctx context.Context) (stop func(), err error) {
	if !t.c.Trial.c.Watched() {
		return func() {}, nil
	}
	s, app := t.Started, &t.c.App
	s.Life.Over()                        // there is one at most
	confirm := t.journal().Guard.Confirm // the limit that the next process has too
	w, err := watchdog.Start(ctx, s, watchdog.Config{Confirm: confirm, Stop: app.DrainTimeout + app.StopTimeout})
	if err != nil {
		return nil, fmt.Errorf("start the process that watches the next program: %w", err)
	}
	w.Lend = app.Restart.Lend
	s.Life.Set(w)
	t.Log.Info("a process of this program watches the next one until that is confirmed",
		"pid", w.Watcher, "confirm_timeout", confirm)
	return s.Life.Over, nil
}
