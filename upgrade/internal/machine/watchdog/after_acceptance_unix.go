//go:build unix

package watchdog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// maxBakePause is the longest delay before restarting a crashing binary that cannot be rolled back.
const maxBakePause = 10 * time.Second

// bakeActive reports whether the accepted binary is still observed, or the last voter's escape is armed. The server
// then still needs the watchdog. It assumes so if the journal is unreadable.
func (w *watchdog) bakeActive() bool {
	binary := binfile.Program{Path: w.binary}

	// Decoding the journal would be most of an idle watchdog's work, so an unchanged file is not read again.
	file, _ := os.Lstat(binfile.JournalPath(binary))
	if !isUnchanged(w.journalFile, file) {
		j, err := journal.Load(binary)
		if err != nil {
			return true
		}
		w.journal = j
		w.journalFile = file
	}
	return w.journal.Bake.Active() || w.journal.Escape.Armed
}

// isUnchanged reports whether before and now, which may be nil, describe the same version of a file.
func isUnchanged(before, now fs.FileInfo) bool {
	return before != nil && now != nil && os.SameFile(before, now) && before.ModTime().Equal(now.ModTime())
}

// frozenLimit returns how long a server may go without a heartbeat before the watchdog kills it as hung. That is the
// confirm timeout, but at least five heartbeat intervals.
func (w *watchdog) frozenLimit() time.Duration {
	return max(w.Confirm, 5*guard.BeatInterval(w.Confirm))
}

// awaitPutBack waits for any running put-back command to finish, and reports whether there was one. That command
// suspends the server for a manual rollback, which must not count as a hang. A noticeable wait for the command's lock
// is taken as proof that it ran.
func (w *watchdog) awaitPutBack() bool {
	began := time.Now()
	sysinfo.AwaitStart(binfile.Program{Path: w.binary})
	return time.Since(began) > deliveryTime
}

// killFrozen kills a server whose heartbeats have stopped, and treats that as a crash.
func (w *watchdog) killFrozen() int {
	why := fmt.Sprintf("sent no heartbeat for %v", w.frozenLimit())
	if err := w.kill(why); err != nil {
		return w.logError(err)
	}
	const killed = true
	return w.restart("it "+why+", and was killed", killed)
}

// classify returns what a wait status shows about the server's exit. A handler of a signal often exits with 128 plus
// its number, and the Go runtime exits with 2 after a panic.
func classify(s unix.WaitStatus) crashlog.Exit {
	sig := s.Signal()
	if s.Exited() {
		sig = unix.Signal(s.ExitStatus() - 128)
	}
	switch {
	case s == unknownStatus:
		return crashlog.ExitUnknown
	case s.ExitStatus() == 0, sig == unix.SIGHUP, isStopSignal(sig):
		return crashlog.ExitClean
	case s.ExitStatus() == 2:
		return crashlog.ExitPanic
	}
	return crashlog.ExitCrash
}

// restart handles the death of a server in its observation, by exec'ing the installed binary after a crash. A binary
// that has crashed too often is rolled back first. how describes the death, and killed is set if the watchdog caused
// it. If restart returns, the result is the watchdog's exit status.
func (w *watchdog) restart(how string, killed bool) int {
	outliveTerminal()
	ctx := context.Background()
	started, _, err := w.inspect()
	if err != nil {
		return w.logError(fmt.Errorf("it died after its trial, and is not started again: %w; start it", err))
	}
	state := started.Journal.Now() // a snapshot, which does not count this exit

	// The last voter has crashed on a log entry of the new leader. Its way out is to install its prepared binary.
	if started.CrashedInApply() && !w.stoppedOnRequest() {
		return w.escape(started)
	}

	// The watchdog is responsible while the observation lasts. Afterwards it only restarts a server that it has killed.
	responsible := state.Bake.Active() || killed
	if !responsible || w.stoppedOnRequest() {
		return 0
	}

	if !state.Bakes() {
		// This exit cannot lead to a rollback here. Either the observation is over, or a turn or put-back has changed
		// the files. In the second case, the next start handles the exit.
		return w.restartWithoutRollback(ctx, started, state, how, nil)
	}
	return w.recoverFromCrash(ctx, started, state, how)
}

// recoverFromCrash counts the exit of an observed server. If that was a crash, it execs the same binary again, or the
// previous one after too many crashes. state is the journal before this exit, and how describes the exit. If
// recoverFromCrash returns, the result is the watchdog's exit status.
func (w *watchdog) recoverFromCrash(ctx context.Context, started *guard.Started, state journal.Journal,
	how string) int {
	crashed, err := w.countExit(started)
	if !crashed {
		w.log("it has exited cleanly, and is not started again")
		return 0
	}
	if err != nil { // the crash could not be counted, so the watchdog only restarts the server
		return w.restartWithoutRollback(ctx, started, state, how, err)
	}

	// FailBake begins a rollback, and returns the reason, if the binary has crashed too often.
	failure, err := started.FailBake(ctx)
	if failure.Why == "" { // no rollback is due, or none is possible
		return w.restartWithoutRollback(ctx, started, state, how, err)
	}

	w.log("it " + failure.Why + "; the watchdog rolls back to the previous binary and starts it")
	if err := started.RestoreFiles(ctx, failure); err != nil {
		w.logError(err)
	}
	if started.Journal.Now().Bake.Return.OnTrial() {
		return w.execRestored(ctx, started)
	}
	const observed = false // nothing could take the place of the previous binary, so it needs no watchdog
	return w.execInstalled(ctx, started, observed)
}

// restartWithoutRollback logs how the server has died, and any problem in handling that, and execs the installed
// binary. state is the journal before this exit. If it returns, the result is the watchdog's exit status.
func (w *watchdog) restartWithoutRollback(ctx context.Context, started *guard.Started, state journal.Journal,
	how string, problem error) int {
	w.log(fmt.Sprintf("it died %s (%s); the watchdog restarts the server", state.Bake.Period(), how))
	if problem != nil {
		w.logError(problem)
	}

	// The binary keeps crashing but cannot be rolled back, so slow down its restarts.
	if state.Bake.Crashes >= state.Bake.Limit {
		state = w.pause(started.Program, state)
	}
	return w.execInstalled(ctx, started, state.Bakes())
}

// escape restarts the last voter after a crash in Apply, so that it installs its prepared binary. If it returns, the
// result is the watchdog's exit status.
func (w *watchdog) escape(started *guard.Started) int {
	w.log("it died on a log entry of the new leader; the watchdog starts the prepared binary")

	// Without a supervisor there are no further starts, so the first crash reaches the limit.
	editErr := started.Journal.Edit(func(j *journal.Journal) { j.Escape.Crashes = j.Guard.Limit })
	execErr := started.ExecAgain(append(w.env, w.lent.passOnExec()...))
	return w.logError(fmt.Errorf("%s could not be started again: %w; start it", w.binary, errors.Join(editErr, execErr)))
}

// countExit records the observed server's exit in the journal, and reports whether it calls for a restart. It assumes
// so if the journal cannot be consulted.
func (w *watchdog) countExit(started *guard.Started) (restarts bool, err error) {
	w.noteExit(crashlog.ExitUnknown) // TakeExit would otherwise wait for this process
	exit := max(w.exit(), crashlog.TakeExit(started.Program))

	restarts = true
	err = started.Journal.Note(func(j *journal.Journal) {
		restarts = j.Bake.Killed || j.Bake.CountExit(exit)
		j.Bake.Killed = false
	})
	return restarts, err
}

// pause delays the restart of a binary that has reached its crash limit according to state, by a second more for each
// further crash. It returns state, or the new journal if the observation has ended meanwhile.
func (w *watchdog) pause(binary binfile.Program, state journal.Journal) journal.Journal {
	excess := state.Bake.Crashes - state.Bake.Limit
	end := time.Now().Add(min(time.Duration(1+excess)*time.Second, maxBakePause))

	for time.Now().Before(end) && !w.stoppedOnRequest() {
		if now, err := journal.Load(binary); err == nil && !now.Bakes() { // put-back waits for a start
			return now
		}
		time.Sleep(deliveryTime)
	}
	return state
}

// execInstalled replaces this process with the installed binary, unless a stop was requested. observed is set if that
// binary still needs a watchdog. If execInstalled returns, the result is this watchdog's exit status.
func (w *watchdog) execInstalled(ctx context.Context, started *guard.Started, observed bool) int {
	w.awaitFreePID()

	env := w.env
	if observed {
		env = w.envWithNextWatchdog(ctx, started)
	}

	if w.stoppedOnRequest() {
		started.Watchdog.Over() // dismisses the next watchdog, if there is one
		return 0
	}
	err := started.ExecAgain(append(env, w.lent.passOnExec()...)) // returns only if it fails
	started.Watchdog.Over()                                       // the next watchdog has nothing to monitor
	return w.logError(fmt.Errorf("%s could not be started again: %w; start it", w.binary, err))
}

// envWithNextWatchdog starts a watchdog for the next start of the server, and returns the server's environment with the
// link to it. If that fails, it logs the error and returns the environment without a link.
func (w *watchdog) envWithNextWatchdog(ctx context.Context, started *guard.Started) []string {
	nextWatchdog, err := Start(ctx, started, w.Config)
	if err != nil {
		w.logError(fmt.Errorf("its next start has no watchdog: %w", err))
		return w.env
	}

	// The put-back command finds the watchdog by this PID.
	_ = started.Journal.Note(func(j *journal.Journal) { j.Bake.WatchdogPID = nextWatchdog.PID })
	return append(w.env, linkEntry(started, nextWatchdog))
}
