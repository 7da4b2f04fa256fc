//go:build unix

package turn

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
)

// startWatchdog starts the watchdog process for the next binary, if one is needed, and waits until it is ready. stop
// stops the watchdog, and may be called repeatedly.
func (t *Turn) startWatchdog(ctx context.Context) (stop func(), err error) {
	t.Started.Watchdog.Over() // stop the watchdog of an observation, which cannot monitor a trial
	// In a hand-over, this process acts as the watchdog.
	if t.journal().Waits != "" || !t.c.Trial.c.Watched() {
		return func() {}, nil
	}
	s := t.Started
	app := t.c.App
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

// watchRestart replaces any watchdog with one that starts the binary once more if it dies in the coming exec, unless a
// supervisor would. A failure is only logged, since the restart usually succeeds without a watchdog.
func (t *Turn) watchRestart(ctx context.Context) {
	s := t.Started
	app := t.c.App
	s.Watchdog.Over()
	if !app.Restart.InPlace || !t.c.Trial.c.Watched() {
		return
	}

	w, err := watchdog.Start(ctx, s, watchdog.Config{Restart: true, Confirm: t.ConfirmTimeout(), Stop: app.StopTimeout})
	if err != nil {
		t.Log.Warn("cannot start the watchdog for the restart", "error", err)
		return
	}
	w.Lend = app.Restart.Lend
	s.Watchdog.Set(w)
}

// WatchBake keeps a watchdog process running while the accepted binary is observed. If something else restarts the
// server, the watchdog is only a witness, which tells a crash from a clean exit. A bake time needs none, since every
// exit counts there. Only the loop calls WatchBake, so it cannot race with the watchdog of a turn. The watchdog exits
// on its own.
func (t *Trial) WatchBake(ctx context.Context) {
	s, b := t.Started, t.journal().Bake
	if t.journal().Escape.Armed {
		t.watchEscape(ctx)
		return
	}
	exitMayCount := b.CountsEveryExit() || b.Running
	if !s.Observed() || !t.journal().Idle() || s.Ending() || !exitMayCount {
		return
	}
	if !s.Watchdog.Watched() && time.Since(t.watchdogFailedAt) >= time.Minute {
		c := watchdog.Config{Bake: true, Witness: !t.c.Watched(), Confirm: t.bakeTimeout()}
		// No process outlives the first one of a container.
		canWitness := s.Booted && runtime.GOOS == "linux" && os.Getpid() != 1
		if c.Witness && (!b.IsWatch() || !canWitness) {
			return
		}
		w, err := watchdog.Start(ctx, s, c)
		if err != nil {
			t.watchdogFailedAt = time.Now()
			time.AfterFunc(time.Minute, t.Record.Wake)
			t.Log.Warn("cannot start the watchdog for the accepted binary, a crash may go unnoticed", "error", err)
			return
		}
		s.Watchdog.Over()
		s.Watchdog.Set(w)
		_ = t.editJournal(func(j *journal.Journal) {
			j.Bake.WatchdogPID = w.PID
			j.Bake.WitnessPID = 0
			if c.Witness { // put-back relies on WatchdogPID
				j.Bake.WatchdogPID = 0
				j.Bake.WitnessPID = w.PID
			}
		})
		t.Log.Info("a watchdog process monitors this binary while it is observed", "pid", w.PID, "restarts_it", !c.Witness)
	}
	if k := s.Watchdog.Get(); k != nil && k.PID != t.watchdogPID {
		t.watchdogPID = k.PID
		go func() { <-k.Ended; t.Record.Wake() }() // an idle loop would not replace it
	}
	if t.journal().Bake.WitnessPID == 0 {
		s.Watchdog.StartHeartbeats()
		s.Watchdog.LendOnce(t.c.Lend)
	}
	if s.Ending() {
		s.Watchdog.Over()
	}
}

// watchEscape starts a watchdog for the last voter, if nothing else would restart it after a crash in Apply.
func (t *Trial) watchEscape(ctx context.Context) {
	s := t.Started
	if !t.c.Watched() || s.Watchdog.Watched() || s.Ending() || time.Since(t.watchdogFailedAt) < time.Minute {
		return
	}
	w, err := watchdog.Start(ctx, s, watchdog.Config{Bake: true})
	if err != nil {
		t.watchdogFailedAt = time.Now()
		t.Log.Warn("cannot start the watchdog for the wait under the new leader", "error", err)
		return
	}
	s.Watchdog.Over()
	s.Watchdog.Set(w)
}

// bakeTimeout returns how long a recently upgraded server may send no heartbeats before the watchdog restarts it.
func (t *Trial) bakeTimeout() time.Duration {
	return cmp.Or(t.journal().ConfirmTimeout(), t.c.Limits.ConfirmTimeout)
}
