//go:build unix

package watchdog

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

const (
	reactionTime = 2 * time.Second // time within which a signal has its immediate effect
	shutdownTime = guard.ShutdownTime
	deliveryTime = 100 * time.Millisecond // wait for signals that the server's exit causes
)

// A signalLog records the signals that the watchdog, and so probably the server too, has received. They explain the
// exit of a server that handles a signal without calling AskedToEnd. A signal alone decides nothing, since the server
// may survive it.
type signalLog struct {
	c    chan os.Signal
	last map[os.Signal]time.Time

	terminalCloses bool      // the terminal closes when the server exits
	exitHangUp     time.Time // time of a SIGHUP caused by the server's exit
}

// newSignalLog subscribes to the signals that can explain the server's exit, and returns an empty log for them.
func newSignalLog() *signalLog {
	l := &signalLog{c: make(chan os.Signal, 16), last: map[os.Signal]time.Time{}}
	for _, sig := range []os.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGCONT} {
		if !signal.Ignored(sig) { // keep ignoring it, as under nohup, so that a restarted server does too
			signal.Notify(l.c, sig)
		}
	}
	l.terminalCloses, _ = supervisor.Terminal(os.Getpid())
	return l
}

// add records the time of sig. A SIGHUP caused by the server's own exit is recorded separately, so that a crash is not
// mistaken for a requested stop.
func (l *signalLog) add(sig os.Signal, server *parent) {
	if sig == unix.SIGHUP && l.terminalCloses && server.exiting() {
		l.exitHangUp = time.Now()
	} else {
		l.last[sig] = time.Now()
	}
}

// stopAge returns how long before t the last SIGINT or SIGTERM came. It is negative for a later one. A recent signal
// suggests that the server was asked to stop.
func (l *signalLog) stopAge(t time.Time) time.Duration {
	return min(t.Sub(l.last[unix.SIGINT]), t.Sub(l.last[unix.SIGTERM]))
}

// hangUp returns the time of the last SIGHUP that was sent deliberately or by a closed terminal. A closed terminal
// signals only the session leader. Other processes get SIGHUP when that leader exits, and Linux then adds SIGCONT
// (disassociate_ctty).
func (l *signalLog) hangUp() time.Time {
	if !l.exitHangUp.IsZero() && l.exitHangUp.Sub(l.last[unix.SIGCONT]).Abs() < reactionTime {
		return l.exitHangUp
	}
	return l.last[unix.SIGHUP]
}

// explains reports whether a server that exited with exitStatus at the time died was stopped on request, judging by the
// recent signals. The package documentation has the rules as a table.
func (l *signalLog) explains(exitStatus unix.WaitStatus, died time.Time) bool {
	const panicked = 2 // the exit status of the Go runtime
	signaled := exitStatus.Signaled()
	sig := exitStatus.Signal()
	code := exitStatus.ExitStatus()

	stoppedBySignal := signaled && (sig == unix.SIGHUP || isStopSignal(sig))
	killed := signaled && sig == unix.SIGKILL
	signaledExceptKill := signaled && !killed
	hangUpAge := died.Sub(l.hangUp()) // negative if the SIGHUP came after the exit

	switch {
	case stoppedBySignal:
		return true
	case signaledExceptKill || code == panicked:
		// The server has crashed, by a signal such as SIGSEGV or by a panic. That counts as requested only right after
		// a stop signal.
		return l.stopAge(died) < reactionTime
	case l.stopAge(died) < shutdownTime:
		// Any other exit may be the end of the shutdown that a stop signal began.
		return true

	case killed: // no stop signal explains the exit, and SIGHUP does not lead to a SIGKILL
		return false
	}

	// The server has exited by itself, without a panic or a recent stop signal. Only a SIGHUP can still explain that.
	return hangUpExplains(code, hangUpAge)
}

// hangUpExplains reports whether a SIGHUP explains an exit with the status code. hangUpAge is the time from the signal
// to the exit, and is negative if the signal came later.
func hangUpExplains(code int, hangUpAge time.Duration) bool {
	if hangUpAge < -reactionTime { // the exit came well before the signal
		return false
	}
	if code == 0 || code == 128+int(unix.SIGHUP) {
		// An orderly exit may be the end of a graceful shutdown that SIGHUP began.
		return hangUpAge < shutdownTime
	}

	// An exit with an error counts as requested only right after a SIGHUP.
	return hangUpAge < reactionTime
}

func isStopSignal(sig os.Signal) bool { return sig == unix.SIGINT || sig == unix.SIGTERM }

// noteDeath records the server's exit status and time of death. If the terminal closes with the server, it briefly
// waits for the resulting signals.
func (w *watchdog) noteDeath() {
	w.diedAt = time.Now()
	w.exitStatus = w.server.exitStatus()
	w.traced = w.readTrace()
	if w.signals.terminalCloses {
		time.Sleep(deliveryTime)
	}
}

// readTrace returns what the server has left in its trace file: a panic, or the mark of a stop signal.
func (w *watchdog) readTrace() crashlog.Exit {
	return crashlog.PeekExit(binfile.Program{Path: w.binary})
}

// stoppedOnRequest reports whether the server's exit was requested, so that it must not be restarted. A later signal
// may change the answer.
func (w *watchdog) stoppedOnRequest() bool {
	for len(w.signals.c) > 0 {
		w.signals.add(<-w.signals.c, w.server)
	}
	return w.traced == crashlog.ExitRequested || w.signals.explains(w.exitStatus, w.diedAt)
}

// reportDoubtfulStop logs a stop that may not have been intended: by SIGHUP, or with an error after a stop signal, which
// the server may have survived.
func (w *watchdog) reportDoubtfulStop() {
	const advice = ", and is not started again; if that was not intended, start it"
	switch {
	case w.exitStatus.Signal() == unix.SIGHUP || w.diedAt.Sub(w.signals.hangUp()) < reactionTime:
		w.log("it was stopped by SIGHUP" + advice)
	case w.traced == crashlog.ExitRequested && classify(w.exitStatus) >= crashlog.ExitCrash:
		w.log("it has ended after SIGTERM or SIGINT (" + exitText(w.exitStatus) + ")" + advice)
	}
}

// outliveTerminal makes the restarted server ignore SIGHUP if the terminal may yet close, because the script that ran
// the dead server exits. The process group stays the same, so Ctrl-C still reaches the server.
func outliveTerminal() {
	if closes, _ := supervisor.Terminal(os.Getpid()); closes {
		signal.Ignore(unix.SIGHUP)
	}
}
