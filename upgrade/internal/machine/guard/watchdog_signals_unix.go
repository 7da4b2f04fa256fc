//go:build unix

package guard

import (
	"errors"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// stopProbeSignals holds the function that ends the signal interception begun by Probe.
var stopProbeSignals atomic.Pointer[func()]

// endProbeSignals removes the temporary handler for stop signals that upgrade.Probe installed, which kept a stop during
// early startup from counting as a crash. Boot calls it.
func endProbeSignals() {
	if end := stopProbeSignals.Load(); end != nil {
		(*end)()
	}
}

// intercept starts catching signals, and returns two functions. handle waits for the first signal, and calls onSignal
// before that signal has its usual effect. end stops the catching.
func intercept(onSignal func(), signals ...os.Signal) (handle, end func()) {
	caught := make(chan os.Signal, 1)
	for _, sig := range signals {
		if !signal.Ignored(sig) { // an ignored signal must stay ignored, and Notify would enable it
			signal.Notify(caught, sig)
		}
	}

	ended := make(chan struct{})
	end = sync.OnceFunc(func() {
		signal.Stop(caught)
		close(ended)
	})

	handle = func() {
		sig := awaitSignal(caught, ended)
		if sig == nil { // end was called first
			return
		}
		onSignal()
		end()

		// The signal is raised again for its usual effect. An application with its own handler thus gets it twice.
		_ = unix.Kill(os.Getpid(), sig.(unix.Signal))
	}
	return handle, end
}

// awaitSignal returns the first signal from caught, or nil if ended is closed before one arrives.
func awaitSignal(caught <-chan os.Signal, ended <-chan struct{}) os.Signal {
	select {
	case sig := <-caught:
		return sig
	case <-ended:
	}

	select {
	case sig := <-caught: // it arrived before ended was closed
		return sig
	default:
		return nil
	}
}

// InterceptSignals dismisses the watchdog before SIGINT, SIGTERM or SIGHUP stops this process. The watchdog then does
// not mistake the exit for a crash, and has closed its sockets by that time.
//
// Probe calls it, and it lasts until Boot; later the application calls AskedToEnd. An application that already has a
// handler gets the signal twice, which is harmless because nothing is open before Boot.
func InterceptSignals() {
	fd, _, ok := inheritedLink()
	if !ok {
		return
	}

	dismiss := func() { dismissWatchdog(fd) }
	handle, end := intercept(dismiss, unix.SIGINT, unix.SIGTERM, unix.SIGHUP)
	stopProbeSignals.Store(&end)
	go handle()
}

// dismissWatchdog asks the watchdog at the socket fd to exit, and waits for a limited time until it closes its end.
func dismissWatchdog(fd int) {
	_, _ = unix.Write(fd, []byte{byte(MsgDismiss)})

	// If no events are requested, Poll reports only a hang-up or an error. A signal may interrupt it.
	polled := []unix.PollFd{{Fd: int32(fd)}}
	deadline := time.Now().Add(watchdogExitTimeout)
	for polled[0].Revents == 0 && time.Now().Before(deadline) {
		_, _ = unix.Poll(polled, int(watchdogExitTimeout.Milliseconds()))
	}
}

// interceptStop keeps SIGTERM and SIGINT from counting as a crash while the application may have no handler: from Probe
// until Boot, and from Boot until LeaveSignals. Call it before recording this start in the journal, and call the
// returned function afterwards; a signal that arrives in between waits.
func (s *Started) interceptStop() (handleStops func()) {
	if s.ProcessID == "" { // the process is simulated
		return func() {}
	}

	recordStop := func() {
		if !s.Booted {
			_ = s.Journal.Reload() // Boot may have begun to write
		}
		s.Watchdog.Over()
		s.ExpectExit()
	}
	handle, end := intercept(recordStop, unix.SIGINT, unix.SIGTERM)

	s.stopCatching = end
	if !s.Booted {
		stopProbeSignals.Store(&end)
	}
	return func() { go handle() }
}

// stopWatchdog stops the watchdog that this process had before the application's exec. The exec has closed the link
// to it, and it still holds the ports.
func stopWatchdog(pid int) {
	if pid <= 0 {
		return
	}
	reaped, err := unix.Wait4(pid, nil, unix.WNOHANG, nil)
	isRunningChild := reaped == 0 && err == nil
	if !isRunningChild {
		return
	}

	// Kill it, and wait until there is no such child.
	err = unix.Kill(pid, unix.SIGKILL)
	for err == nil || errors.Is(err, unix.EINTR) {
		_, err = unix.Wait4(pid, nil, 0, nil)
	}
}
