//go:build unix

package watchdog

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// handleTimeout kills and rolls back a server that has missed its trial's deadline, unless it is shutting down or no
// rollback applies. If it returns, the result is the watchdog's exit status.
func (w *watchdog) handleTimeout() int {
	shuttingDown := w.signals.stopAge(time.Now()) < shutdownTime || w.readTrace() == crashlog.ExitRequested
	if shuttingDown {
		return 0
	}

	started, found, err := w.inspect()
	if err != nil {
		return w.logError(fmt.Errorf("it timed out, and is left running: %w", err))
	}
	if found.Recovery() != journal.StartRollsBack && !restoredOnTrial(started, found) {
		return 0
	}

	failure := journal.CauseUnready.Failure("did not become ready within %v", w.Confirm)
	advice := guard.MoreTime
	if w.booted { // after Boot, the binary would have rolled itself back by now unless it hangs
		failure = journal.CauseOther.Failure("was not confirmed within %v of its start, and hung", w.Confirm)
		advice = ""
	}

	if err := w.kill(failure.Why); err != nil {
		return w.logError(err)
	}
	const killed = true
	return w.recoverServer(failure.Reword("%s%s", failure.Why, advice), killed)
}

// kill kills the server and waits for its death. why describes the server's failure, for the error message.
func (w *watchdog) kill(why string) error {
	if !w.server.kill() {
		return fmt.Errorf("it %s, and could not be stopped within %v; stop it manually, and start the server again",
			why, killTimeout)
	}
	w.noteDeath()
	w.exitStatus = unix.WaitStatus(unix.SIGKILL) // the kernel may no longer report the status
	return nil
}

// inspect reads the journal and the installed binary, and returns the facts that decide on a rollback.
func (w *watchdog) inspect() (*guard.Started, journal.Found, error) {
	started := guard.NewStarted(w.id)
	started.Back = w.back
	started.Start = w.start
	binary, err := binfile.At(w.binary)
	if err != nil {
		return started, journal.Found{}, err
	}
	started.Program = binary

	state, err := started.Journal.Open(binary)
	if err != nil {
		return started, journal.Found{}, err
	}

	// Without a supervisor there are no further starts, and the watchdog rolls back at the first failure. So pretend
	// that the new binary has used up its allowed starts.
	if state.Guard != nil {
		state.Starts = max(state.Starts, state.Guard.Limit)
	}
	const unfit = false // the self-check does not apply to the watchdog
	found, err := started.Look(state, unfit)
	return started, found, err
}

// recoverServer handles the server's death during a trial: it rolls back if possible, and then execs the installed
// binary. why describes the failure, and killed is set if the watchdog has killed the server. If recoverServer returns,
// the result is the watchdog's exit status.
func (w *watchdog) recoverServer(why journal.Failure, killed bool) int {
	outliveTerminal()
	started, found, err := w.inspect()
	if err != nil {
		return w.logError(fmt.Errorf("it %s, and the rollback failed: %w; start the server again", why.Why, err))
	}

	if restoredOnTrial(started, found) {
		return w.recoverRestored(started, why, killed)
	}

	// The watchdog's job normally ends when the server is confirmed. It still has to start a server that it has killed
	// itself, or whose restart it monitors.
	if diedConfirmed(found) && !killed && !w.Restart {
		return 0
	}

	w.awaitFreePID()
	if w.stoppedOnRequest() { // checked this late, because a terminal's signal may come a moment after the death
		return 0
	}

	if found.Recovery() == journal.StartRollsBack {
		if w.diedBeforeExec(started) {
			w.log("the old binary has exited while it stopped; the watchdog starts the new one")
			return w.startMonitored(started, why)
		}
		if !killed && w.deservesSecondStart(started) {
			return w.startAgain(started, why)
		}
		why = w.explainExit(why)
		w.rollBack(started, why)
		return w.execAfterFailure(started, why)
	}

	// The files stay as they are: a rollback is unnecessary, impossible, or has already restored them.
	if found.Recovery() == journal.StartRolledBack && !killed {
		// The server had restored the files, and then died on its own. The reason should say so.
		why = why.Reword("died during its rollback (%s)", w.describeExit())
	}
	w.log("it " + why.Why + "; the watchdog starts the installed binary")
	return w.execAfterFailure(started, why)
}

// diedBeforeExec reports whether the old binary has died after it installed the new one, for example in a deferred
// call. The new binary has then never run.
func (w *watchdog) diedBeforeExec(s *guard.Started) bool {
	j := s.Journal.Now()
	neverStarted := j.Phase == journal.PhaseReplacing && j.Starts == 0 && j.Why == ""
	return neverStarted && !w.execed && !w.Second
}

// diedConfirmed reports whether found shows that the server was no longer on trial when it died.
func diedConfirmed(found journal.Found) bool {
	if found.Phase == journal.PhaseReplacing && found.Runs == swap.OldBinary {
		return false // the old binary has died before it was replaced; its next start would serve too
	}
	return found.Recovery() == journal.StartServes
}

// execAfterFailure replaces this process with the installed binary, after the server has failed as why describes. It
// returns, with the watchdog's exit status, only if the exec fails.
func (w *watchdog) execAfterFailure(started *guard.Started, why journal.Failure) int {
	err := started.ExecAgain(append(w.env, w.lent.passOnExec()...))
	return w.logError(fmt.Errorf("it %s, and %s could not be started again: %w; start it", why.Why, w.binary, err))
}

// rollBack restores the previous binary after a failed trial. It only logs an error: if the journal was written, the
// next start retries the rollback.
func (w *watchdog) rollBack(started *guard.Started, why journal.Failure) {
	w.log("it " + why.Why + "; the watchdog rolls back to the previous binary and starts it")
	if err := started.RestoreFiles(context.Background(), why); err != nil {
		w.logError(fmt.Errorf("it %s, and the rollback failed: %w", why.Why, err))
	}
}

// killTimeout limits the wait for a killed process to die.
const killTimeout = 30 * time.Second
