//go:build unix

package turn

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
)

// startWatchdog starts a process that watches the next one, if there is to be one, and returns when
// it is ready. stop ends it, and may be called repeatedly.
func (t *Turn) startWatchdog(ctx context.Context) (stop func(), err error) {
	t.Started.Life.Over() // there is one at most, and that of a bake time knows no trial
	// In a hand-over, this process watches.
	if t.journal().Waits != "" || !t.c.Trial.c.Watched() {
		return func() {}, nil
	}
	s, app := t.Started, &t.c.App
	confirm := t.journal().Guard.Confirm // the limit that the next process has too
	w, err := watchdog.Start(ctx, s, watchdog.Config{Confirm: confirm, Stop: app.DrainTimeout + app.StopTimeout})
	if err != nil {
		return nil, fmt.Errorf("start the watchdog for the new binary: %w", err)
	}
	w.Lend = app.Restart.Lend
	s.Life.Set(w)
	t.Log.Info("a watchdog process monitors the new binary until it is confirmed",
		"pid", w.Watcher, "confirm_timeout", confirm)
	return s.Life.Over, nil
}

// WatchBake sees to it that a watchdog stays through the bake time, if there is to be one. Only the loop calls it, so
// it cannot get in the way of the watchdog of a turn. The watchdog ends by itself.
func (t *Trial) WatchBake(ctx context.Context) {
	s := t.Started
	if !s.Baking() || !t.journal().Idle() || s.Ending() {
		return
	}
	if !s.Life.Watched() && t.c.Watched() && time.Since(t.watchdogFailedAt) >= time.Minute {
		w, err := watchdog.Start(ctx, s, watchdog.Config{Bake: true, Confirm: t.bakeTimeout()})
		if err != nil {
			t.watchdogFailedAt = time.Now()
			time.AfterFunc(time.Minute, t.Record.Wake)
			t.Log.Warn("cannot start the watchdog for the accepted binary, nothing restarts this server if it crashes",
				"error", err)
			return
		}
		s.Life.Over()
		s.Life.Set(w)
		_ = t.editJournal(func(j *journal.Journal) { j.Bake.Watcher = w.Watcher }) // for the command put-back to name
		period := "during its bake time"
		if t.journal().Bake.IsWatch() {
			period = "until all members are upgraded"
		}
		t.Log.Info("a watchdog process monitors this binary "+period, "pid", w.Watcher)
	}
	if k := s.Life.Get(); k != nil && k.Watcher != t.watchdogPID {
		t.watchdogPID = k.Watcher
		go func() { <-k.Ended; t.Record.Wake() }() // an idle loop would not replace it
	}
	s.Life.StartHeartbeats()
	if s.Life.LendOnce(t.c.Lend); s.Ending() {
		s.Life.Over()
	}
}

// bakeTimeout is how long the server may be frozen in its bake time.
func (t *Trial) bakeTimeout() time.Duration {
	return cmp.Or(t.journal().ConfirmTimeout(), t.c.Limits.ConfirmTimeout)
}
