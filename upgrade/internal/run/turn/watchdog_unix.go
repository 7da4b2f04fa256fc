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

// startWatchdog starts the watchdog process for the next binary, if one is needed, and waits until it is ready. stop
// stops the watchdog, and may be called repeatedly.
func (t *Turn) startWatchdog(ctx context.Context) (stop func(), err error) {
	t.Started.Watchdog.Over() // stop the watchdog of a bake time, which cannot monitor a trial
	// In a hand-over, this process acts as the watchdog.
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
	s.Watchdog.Set(w)
	t.Log.Info("a watchdog process monitors the new binary until it is confirmed",
		"pid", w.PID, "confirm_timeout", confirm)
	return s.Watchdog.Over, nil
}

// WatchBake keeps a watchdog process running during the bake time, the period after an upgrade in which crashes still
// trigger a rollback. It starts one only if needed. Only the loop calls it, so it cannot race with the watchdog of a
// turn. The watchdog exits on its own.
func (t *Trial) WatchBake(ctx context.Context) {
	s := t.Started
	if !s.Baking() || !t.journal().Idle() || s.Ending() {
		return
	}
	if !s.Watchdog.Watched() && t.c.Watched() && time.Since(t.watchdogFailedAt) >= time.Minute {
		w, err := watchdog.Start(ctx, s, watchdog.Config{Bake: true, Confirm: t.bakeTimeout()})
		if err != nil {
			t.watchdogFailedAt = time.Now()
			time.AfterFunc(time.Minute, t.Record.Wake)
			t.Log.Warn("cannot start the watchdog for the accepted binary, nothing restarts this server if it crashes",
				"error", err)
			return
		}
		s.Watchdog.Over()
		s.Watchdog.Set(w)
		_ = t.editJournal(func(j *journal.Journal) { j.Bake.WatchdogPID = w.PID }) // shown by the put-back command
		period := "during its bake time"
		if t.journal().Bake.IsWatch() {
			period = "until all members are upgraded"
		}
		t.Log.Info("a watchdog process monitors this binary "+period, "pid", w.PID)
	}
	if k := s.Watchdog.Get(); k != nil && k.PID != t.watchdogPID {
		t.watchdogPID = k.PID
		go func() { <-k.Ended; t.Record.Wake() }() // an idle loop would not replace it
	}
	s.Watchdog.StartHeartbeats()
	if s.Watchdog.LendOnce(t.c.Lend); s.Ending() {
		s.Watchdog.Over()
	}
}

// bakeTimeout returns how long a recently upgraded server may send no heartbeats before the watchdog restarts it.
func (t *Trial) bakeTimeout() time.Duration {
	return cmp.Or(t.journal().ConfirmTimeout(), t.c.Limits.ConfirmTimeout)
}
