//go:build unix

package watchdog

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// This file has the watchdog's part in the trial of a binary that a local rollback has restored; see journal.Return.

// restoredTrialBegun reports whether the journal has such a trial.
func (w *watchdog) restoredTrialBegun() bool {
	j, err := journal.Load(binfile.Program{Path: w.binary})
	return err == nil && j.Bake.Return.OnTrial()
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
	return w.execUnderNext(ctx, s, Config{Bake: true, Confirm: w.Confirm})
}

// execUnderNext replaces this process with the installed binary, under a new watchdog with config if one can be
// started. If execUnderNext returns, the result is this watchdog's exit status.
func (w *watchdog) execUnderNext(ctx context.Context, s *guard.Started, config Config) int {
	w.awaitFreePID()

	nextWatchdog, err := Start(ctx, s, config)
	if err != nil {
		w.logError(fmt.Errorf("its next start has no watchdog: %w", err))
		const observed = false
		return w.execInstalled(ctx, s, observed)
	}
	return w.execUnder(s, nextWatchdog)
}
