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

// stopProbeSignals ends the handling of signals that Probe has begun.
var stopProbeSignals atomic.Pointer[func()]

// endProbeSignals is called by Boot.
func endProbeSignals() {
	if end := stopProbeSignals.Load(); end != nil {
		(*end)()
	}
}

// intercept catches signals until end is called. handle calls before for the first of them, and then raises it again, so
// that it has its usual effect. An application that has a handler already gets that signal twice.
func intercept(before func(), signals ...os.Signal) (handle, end func()) {
	c, ended := make(chan os.Signal, 1), make(chan struct{})
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
	end = sync.OnceFunc(func() {
		signal.Stop(c)
		close(ended)
	})
	return func() {
		var sig os.Signal
		select {
		case sig = <-c:
		case <-ended:
			select {
			case sig = <-c: // it came before
			default:
				return
			}
		}
		before()
		end()
		_ = unix.Kill(os.Getpid(), sig.(unix.Signal))
	}, end
}

// InterceptSignals is called by Probe. A watched program dies of a signal that asks it to end
// as long as it has no handler: the watcher is told before, so that it does not take that
// for a death, and has let go of the sockets when this process ends. That holds until
// Boot; from there on the host says so (AskedToEnd). Nothing is open before Boot, so it
// does no harm that a host which has a handler already gets the signal twice.
func InterceptSignals() {
	link, _, ok := inheritedLink()
	if !ok {
		return
	}
	handle, end := intercept(func() {
		_, _ = unix.Write(link, []byte{byte(WordOver)})
		hungUp := []unix.PollFd{{Fd: int32(link)}}
		for late := time.Now().Add(watchdogExitTimeout); hungUp[0].Revents == 0 && time.Now().Before(late); {
			_, _ = unix.Poll(hungUp, int(watchdogExitTimeout.Milliseconds()))
		}
	}, unix.SIGINT, unix.SIGTERM, unix.SIGHUP)
	stopProbeSignals.Store(&end)
	go handle()
}

// interceptStop keeps SIGTERM and SIGINT from counting as a crash while the application may have no handler: from Probe
// until Boot, and from Boot until LeaveSignals. Call it before the start is counted, and counted after that.
func (s *Started) interceptStop() (counted func()) {
	if s.ProcessID == "" {
		return func() {}
	}
	handle, end := intercept(func() {
		if !s.Booted {
			_ = s.Ledger.Reload() // Boot may have begun to write
		}
		s.Life.Over()
		s.ExpectExit()
	}, unix.SIGINT, unix.SIGTERM)
	if s.stopCatching = end; !s.Booted {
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
	if ended, err := unix.Wait4(pid, nil, unix.WNOHANG, nil); ended != 0 || err != nil { // it is no running child
		return
	}
	for err := unix.Kill(pid, unix.SIGKILL); err == nil || errors.Is(err, unix.EINTR); {
		_, err = unix.Wait4(pid, nil, 0, nil) // until there is no such child
	}
}
