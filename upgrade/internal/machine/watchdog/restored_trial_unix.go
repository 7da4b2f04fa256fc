//go:build unix

package watchdog

import (
	"context"
	"fmt"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// This file has the watchdog's part in the trial of a binary that a local rollback has restored; see journal.Return.

// followServer changes this watchdog's job if the server's exec begins such a trial, or returns from it.
func (w *watchdog) followServer() {
	j, err := journal.Load(binfile.Program{Path: w.binary})
	if err != nil || w.Witness {
		return
	}

	returns := j.Bake.Return.Done() && j.Phase == journal.PhaseReturning && j.Bake.WatchdogPID == os.Getpid()
	switch {
	case w.Bake && j.Bake.Return.OnTrial():
		w.Bake = false
		w.noteExit(crashlog.ExitUnknown) // no start may wait for this process any more
		w.noteExit = func(crashlog.Exit) {}
	case returns:
		w.Bake = true
		w.lent.release() // an observed server lends its sockets again
	}
}

// restoredOnTrial reports whether the journal of s has such a trial, and found shows that its binary is installed.
func restoredOnTrial(s *guard.Started, found journal.Found) bool {
	rollbackPending := found.Recovery() == journal.StartRollsBack
	return s.Journal.Now().Bake.Return.OnTrial() && !rollbackPending
}

// recoverRestored handles the death of a restored binary on trial. That binary gets a second start, unless the watchdog
// has killed it, and then the accepted binary takes its place. If recoverRestored returns, the result is the watchdog's
// exit status.
func (w *watchdog) recoverRestored(s *guard.Started, why journal.Failure, killed bool) int {
	w.awaitFreePID()
	if w.stoppedOnRequest() {
		return 0
	}

	// The accepted binary is known to fail, so one exit is too little evidence against this one.
	if !killed && !w.Second {
		w.log("the restored binary " + why.Why + "; the watchdog starts it once more")
		return w.startMonitored(s, why)
	}

	ctx := context.Background()
	if err := s.FailRestored(ctx, why); err != nil {
		w.logError(fmt.Errorf("the restored binary %s, and stays installed: %w", why.Why, err))
		return w.execAfterFailure(s, why)
	}

	w.log("the restored binary " + why.Why + "; the watchdog returns to the newer binary and starts it")
	if err := s.RestoreFiles(ctx, why); err != nil {
		w.logError(err) // the next start tries again
	}
	return w.execAccepted(ctx)
}

// execAccepted replaces this process with the accepted binary after a return. That binary may crash on its first
// request, so it needs the watchdog of its observation from the start. If execAccepted returns, the result is this
// watchdog's exit status.
func (w *watchdog) execAccepted(ctx context.Context) int {
	started, _, err := w.inspect() // restoring the files has sealed the journal, which has to name the next watchdog
	if err != nil {
		return w.logError(fmt.Errorf("the newer binary is not started: %w; start it", err))
	}

	w.Config = Config{Bake: true, Confirm: w.Confirm}
	const observed = true
	return w.execInstalled(ctx, started, observed)
}

// execRestored replaces this process with the restored binary, under the watchdog of its trial if one can be started.
// If execRestored returns, the result is this watchdog's exit status.
func (w *watchdog) execRestored(ctx context.Context, s *guard.Started) int {
	w.awaitFreePID()

	nextWatchdog, err := Start(ctx, s, Config{Confirm: w.Confirm})
	if err != nil {
		w.logError(fmt.Errorf("its next start has no watchdog: %w", err))
		const observed = false
		return w.execInstalled(ctx, s, observed)
	}
	return w.execUnder(s, nextWatchdog)
}
