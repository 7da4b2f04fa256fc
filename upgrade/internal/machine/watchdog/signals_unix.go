//go:build unix

package watchdog

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/supervisor"
)

const (
	reactionTime = 2 * time.Second        // in which a signal has its immediate effect
	shutdownTime = 10 * time.Minute       // is ample for a graceful shutdown
	deliveryTime = 100 * time.Millisecond // for signals that the kernel has sent with the exit of the server
)

// A signalLog has the signals that the watchdog has received, and so probably the server too. They explain the end of a
// server that handles one without calling AskedToEnd. None of them is a verdict: the server may survive it.
type signalLog struct {
	c    chan os.Signal
	last map[os.Signal]time.Time

	terminalCloses bool      // with the server
	exitHangUp     time.Time // of a SIGHUP that the exit of the server has caused
}

func newSignalLog() *signalLog {
	l := &signalLog{c: make(chan os.Signal, 16), last: map[os.Signal]time.Time{}}
	for _, sig := range []os.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGCONT} {
		if !signal.Ignored(sig) { // as under nohup: the server that this may become ignores it too
			signal.Notify(l.c, sig)
		}
	}
	l.terminalCloses, _ = supervisor.Terminal(os.Getpid())
	return l
}

func (l *signalLog) add(sig os.Signal, server *parent) {
	if sig == unix.SIGHUP && l.terminalCloses && server.exiting() {
		l.exitHangUp = time.Now()
	} else {
		l.last[sig] = time.Now()
	}
}

// stopAge returns how long before t the last SIGINT or SIGTERM came. It is negative for a later one.
func (l *signalLog) stopAge(t time.Time) time.Duration {
	return min(t.Sub(l.last[unix.SIGINT]), t.Sub(l.last[unix.SIGTERM]))
}

// hangUp returns the time of the last SIGHUP that somebody has sent. If a terminal is closed, only the leader of its
// session gets one. The others get theirs when that exits, and Linux then adds SIGCONT (disassociate_ctty).
func (l *signalLog) hangUp() time.Time {
	if !l.exitHangUp.IsZero() && l.exitHangUp.Sub(l.last[unix.SIGCONT]).Abs() < reactionTime {
		return l.exitHangUp
	}
	return l.last[unix.SIGHUP]
}

// explains reports whether a server that has ended with fate at the time died was stopped on request.
func (l *signalLog) explains(exitStatus unix.WaitStatus, died time.Time) bool {
	const panicked = 2 // the exit status of the Go runtime
	killed, hangUpAge := exitStatus.Signaled() && exitStatus.Signal() == unix.SIGKILL, died.Sub(l.hangUp())
	switch {
	case exitStatus.Signaled() && (exitStatus.Signal() == unix.SIGHUP || isStopSignal(exitStatus.Signal())):
		return true
	case exitStatus.Signaled() && !killed, exitStatus.ExitStatus() == panicked:
		return l.stopAge(died) < reactionTime
	case l.stopAge(died) < shutdownTime:
		return true
	case killed || hangUpAge < -reactionTime:
		return false
	case exitStatus.ExitStatus() == 0 || exitStatus.ExitStatus() == 128+int(unix.SIGHUP):
		return hangUpAge < shutdownTime
	}
	return hangUpAge < reactionTime
}

func isStopSignal(sig os.Signal) bool { return sig == unix.SIGINT || sig == unix.SIGTERM }

// noteDeath is called when the server is gone.
func (w *watchdog) noteDeath() {
	if w.exitStatus, w.diedAt = w.server.exitStatus(), time.Now(); w.signals.terminalCloses {
		time.Sleep(deliveryTime)
	}
}

// stoppedOnRequest reports whether the dead server has to stay stopped. A later signal may change the answer.
func (w *watchdog) stoppedOnRequest() bool {
	for len(w.signals.c) > 0 {
		w.signals.add(<-w.signals.c, w.server)
	}
	return w.signals.explains(w.exitStatus, w.diedAt)
}

// reportHangUp logs a stop by SIGHUP, which its sender may not have intended, and the server cannot log.
func (w *watchdog) reportHangUp() {
	if w.exitStatus.Signal() == unix.SIGHUP || w.diedAt.Sub(w.signals.hangUp()) < reactionTime {
		w.log("it was stopped by SIGHUP, and is not started again; if that was not intended, start it")
	}
}

// outliveTerminal makes the server that this process becomes ignore SIGHUP, if a script that has waited for the dead
// server may yet close the terminal. The process group stays the same, so that Ctrl-C reaches that server.
func outliveTerminal() {
	if closes, _ := supervisor.Terminal(os.Getpid()); closes {
		signal.Ignore(unix.SIGHUP)
	}
}
