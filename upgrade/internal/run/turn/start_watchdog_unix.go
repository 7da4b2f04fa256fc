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

	standsBy := t.journal().Waits != "" // in a hand-over, this process acts as the watchdog
	if standsBy || !t.c.Trial.c.Watched() {
		return func() {}, nil
	}

	app := t.c.App
	config := watchdog.Config{
		Confirm: t.journal().Guard.Confirm, // the limit that the next process has too
		Stop:    app.DrainTimeout + app.StopTimeout,
	}
	process, err := watchdog.Start(ctx, t.Started, config)
	if err != nil {
		return nil, fmt.Errorf("start the watchdog for the new binary: %w", err)
	}

	process.Lend = app.Restart.Lend
	t.Started.Watchdog.Set(process)
	t.Log.Info("a watchdog process monitors the new binary until it is confirmed",
		"pid", process.PID, "confirm_timeout", config.Confirm)
	return t.Started.Watchdog.Over, nil
}

// watchRestart replaces any watchdog with one that starts the binary once more if it dies in the coming exec, unless a
// supervisor would.
func (t *Turn) watchRestart(ctx context.Context) {
	t.Started.Watchdog.Over()
	app := t.c.App
	if !app.Restart.InPlace || !t.c.Trial.c.Watched() {
		return
	}

	config := watchdog.Config{Restart: true, Confirm: t.ConfirmTimeout(), Stop: app.StopTimeout}
	process, err := watchdog.Start(ctx, t.Started, config)
	if err != nil {
		// Go on, since the restart usually succeeds without a watchdog.
		t.Log.Warn("cannot start the watchdog for the restart", "error", err)
		return
	}

	process.Lend = app.Restart.Lend
	t.Started.Watchdog.Set(process)
}

// watchdogRetryDelay is the time between two attempts to start a watchdog outside a restart.
const watchdogRetryDelay = time.Minute

// WatchBake keeps a watchdog process running while the accepted binary is observed. Only the loop calls WatchBake, so
// it cannot race with the watchdog of a turn. The watchdog exits on its own.
func (t *Trial) WatchBake(ctx context.Context) {
	started := t.Started
	bake := t.journal().Bake
	if t.journal().Escape.Armed {
		t.watchEscape(ctx) // this is the last voter, whose old binary may crash under an upgraded leader
		return
	}

	// A watchdog is needed only while an exit would count as a crash of the observed binary.
	observed := started.Observed() && t.journal().Idle()
	exitMayCount := bake.CountsEveryExit() || bake.Running // Running makes the next start count a crash
	if !observed || started.Ending() || !exitMayCount {
		// The binary is not observed, the server is shutting down on purpose, or its exit would not count.
		return
	}

	if t.watchdogIsDue() {
		if ok := t.startBakeWatchdog(ctx, &bake); !ok {
			return
		}
	}
	t.wakeWhenWatchdogExits()

	// Heartbeats and lending are for a full watchdog. A mere witness only notes how the server exits.
	if t.journal().Bake.WitnessPID == 0 { // the watchdog is a full one
		started.StartHeartbeats()
		started.Watchdog.LendOnce(t.c.Lend)
		if t.c.Sockets != nil {
			started.Watchdog.FollowClosings(t.c.Sockets.Closings())
		}
	}
	if started.Ending() { // a shutdown has begun meanwhile
		started.Watchdog.Over() // dismiss the watchdog
	}
}

// watchdogIsDue reports whether no watchdog is running, and none has recently failed to start.
func (t *Trial) watchdogIsDue() bool {
	return !t.Started.Watchdog.Watched() && time.Since(t.watchdogFailedAt) >= watchdogRetryDelay
}

// startBakeWatchdog starts a watchdog for bake, the observation of an accepted binary, and reports whether it did.
func (t *Trial) startBakeWatchdog(ctx context.Context, bake *journal.Bake) (ok bool) {
	// If something else restarts the server, the watchdog is only a witness, which tells a crash from a clean exit.
	witness := !t.c.Watched()
	if witness && !t.witnessIsUseful(bake) {
		return false
	}

	config := watchdog.Config{Bake: true, Witness: witness, Confirm: t.bakeTimeout()}
	process, err := watchdog.Start(ctx, t.Started, config)
	if err != nil {
		t.watchdogFailedAt = time.Now()
		time.AfterFunc(watchdogRetryDelay, t.Record.Wake)
		t.Log.Warn("cannot start the watchdog for the accepted binary, a crash may go unnoticed", "error", err)
		return false
	}
	t.Started.Watchdog.Over() // dismiss any earlier watchdog
	t.Started.Watchdog.Set(process)

	// A witness has a field of its own, because the put-back command relies on WatchdogPID.
	_ = t.editJournal(func(j *journal.Journal) {
		if witness {
			j.Bake.WatchdogPID = 0
			j.Bake.WitnessPID = process.PID
		} else {
			j.Bake.WatchdogPID = process.PID
			j.Bake.WitnessPID = 0
		}
	})
	t.Log.Info("a watchdog process monitors this binary while it is observed",
		"pid", process.PID, "restarts_it", !witness)
	return true
}

// witnessIsUseful reports whether a watchdog that only notes how the server exits is needed for bake, and can work.
func (t *Trial) witnessIsUseful(bake *journal.Bake) bool {
	if !bake.IsWatch() {
		return false // in a bake time, every exit counts
	}

	// A witness must outlive the server, which is impossible if the server is the first process of a container.
	return t.Started.Booted && runtime.GOOS == "linux" && os.Getpid() != 1
}

// wakeWhenWatchdogExits makes the exit of the current watchdog wake the control loop, since an idle loop would not
// replace it.
func (t *Trial) wakeWhenWatchdogExits() {
	process := t.Started.Watchdog.Get()
	if process == nil || process.PID == t.watchdogPID {
		return
	}

	t.watchdogPID = process.PID
	go func() {
		<-process.Ended
		t.Record.Wake()
	}()
}

// watchEscape starts a watchdog for the last voter, if nothing else would restart it after a crash in Apply.
func (t *Trial) watchEscape(ctx context.Context) {
	if !t.c.Watched() || !t.watchdogIsDue() || t.Started.Ending() {
		return
	}

	process, err := watchdog.Start(ctx, t.Started, watchdog.Config{Bake: true})
	if err != nil {
		t.watchdogFailedAt = time.Now()
		t.Log.Warn("cannot start the watchdog for the wait under the new leader", "error", err)
		return
	}
	t.Started.Watchdog.Over()
	t.Started.Watchdog.Set(process)
}

// bakeTimeout returns how long a recently upgraded server may send no heartbeats before the watchdog restarts it.
func (t *Trial) bakeTimeout() time.Duration {
	return cmp.Or(t.journal().ConfirmTimeout(), t.c.Limits.ConfirmTimeout)
}
