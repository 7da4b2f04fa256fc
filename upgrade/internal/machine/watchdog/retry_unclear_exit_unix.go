//go:build unix

package watchdog

import (
	"context"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/observation"
)

// exit returns how the server has ended, by its status and its trace file.
func (w *watchdog) exit() crashlog.Exit { return max(classify(w.exitStatus), w.traced) }

// deservesSecondStart reports whether the binary on trial may have exited through no fault of its own, for the first
// time. It may have been stopped without a mark, or have taken itself for a second server because of its PID file.
func (w *watchdog) deservesSecondStart(s *guard.Started) bool {
	j := s.Journal.Now()
	hasFailed := j.Why != "" || j.Phase == journal.PhaseReturning
	if w.Second || !w.execed || hasFailed || w.exitStatus.Signaled() {
		return false
	}

	switch w.exit() {
	case crashlog.ExitUnknown, crashlog.ExitClean:
		return true
	case crashlog.ExitCrash:
		return w.pidFile() != ""
	}
	return false
}

// startAgain gives the binary on trial a second start, under a new watchdog. failure describes how the first start has
// ended. If startAgain returns, the result is this watchdog's exit status.
func (w *watchdog) startAgain(s *guard.Started, failure journal.Failure) int {
	w.log("it " + failure.Why + "; the watchdog starts it once more, and rolls back if it exits again")

	// The first start does not count toward the start limit. If this edit fails, it merely stays counted.
	_ = s.Journal.Edit(func(j *journal.Journal) { j.Starts = max(0, j.Starts-1) })
	return w.startMonitored(s, failure)
}

// startMonitored execs the binary on trial under a new watchdog. Without one, it rolls back with failure as the reason.
// If startMonitored returns, the result is this watchdog's exit status.
func (w *watchdog) startMonitored(s *guard.Started, failure journal.Failure) int {
	config := w.Config
	config.Second = true
	nextWatchdog, err := Start(context.Background(), s, config)
	if err != nil {
		w.logError(fmt.Errorf("it is not started, for lack of a watchdog: %w", err))
		w.Second = true // makes recoverServer roll back, rather than try once more
		const killed = false
		return w.recoverServer(failure, killed)
	}
	return w.execUnder(s, nextWatchdog)
}

// execUnder replaces this process with the installed binary, which nextWatchdog then monitors. If execUnder returns,
// the result is this watchdog's exit status.
func (w *watchdog) execUnder(s *guard.Started, nextWatchdog *guard.Link) int {
	// The new watchdog needs the lent sockets too.
	nextWatchdog.Lend = w.lent.lendOn
	env := append(w.env, linkEntry(s, nextWatchdog)) // stores nextWatchdog in s.Watchdog, and calls its Lend
	w.lent.reportClosed(nextWatchdog)

	if w.stoppedOnRequest() { // a server that was asked to stop must not start again
		s.Watchdog.Over() // dismisses the new watchdog
		return 0
	}

	// If the exec fails, this process exits, and the new watchdog rolls back.
	err := s.ExecAgain(append(env, w.lent.passOnExec()...))
	return w.logError(fmt.Errorf("%s could not be started again: %w", w.binary, err))
}

// linkEntry lets the binary that this process execs inherit the watchdog next, and returns the environment entry for it.
func linkEntry(s *guard.Started, next *guard.Link) string {
	s.Watchdog.Set(next)
	s.Watchdog.Hand()
	return guard.WatchdogEnv + "=" + startup.Getenv(guard.WatchdogEnv)
}

// explainExit completes why, the reason for a rollback, if the last exit of the binary on trial may have been intended.
func (w *watchdog) explainExit(why journal.Failure) journal.Failure {
	if why.Cause != journal.CauseDied {
		return why
	}

	switch w.exit() {
	case crashlog.ExitUnknown:
		return why.InDoubt(w.describeExit())
	case crashlog.ExitClean:
		return why.Reword("%s%s", why.Why, observation.IntendedExitHint("no stop was requested"))
	}
	return why
}
