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

// intercept catches signals until end is called. handle calls before for the first of them, and then raises it again,
// so that it has its usual effect. An application that has a handler already gets that signal twice.
func intercept(before func(), signals ...os.Signal) (handle, end func()) {
	c := make(chan os.Signal, 1)
	ended := make(chan struct{})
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
			case sig = <-c: // the signal arrived before end was called
			default:
				return
			}
		}
		before()
		end()
		_ = unix.Kill(os.Getpid(), sig.(unix.Signal))
	}, end
}

// InterceptSignals dismisses the watchdog before SIGINT, SIGTERM or SIGHUP stops this process. The watchdog then does
// not mistake the exit for a crash, and has closed its sockets by that time.
//
// Probe calls it, and it lasts until Boot; later the application calls AskedToEnd. An application that already has a
// handler gets the signal twice, which is harmless because nothing is open before Boot.
func InterceptSignals() {
	link, _, ok := inheritedLink()
	if !ok {
		return
	}
	handle, end := intercept(func() {
		_, _ = unix.Write(link, []byte{byte(MsgDismiss)})
		hungUp := []unix.PollFd{{Fd: int32(link)}}
		for late := time.Now().Add(watchdogExitTimeout); hungUp[0].Revents == 0 && time.Now().Before(late); {
			_, _ = unix.Poll(hungUp, int(watchdogExitTimeout.Milliseconds()))
		}
	}, unix.SIGINT, unix.SIGTERM, unix.SIGHUP)
	stopProbeSignals.Store(&end)
	go handle()
}

// interceptStop keeps SIGTERM and SIGINT from counting as a crash while the application may have no handler: from Probe
// until Boot, and from Boot until LeaveSignals. Call it before recording this start in the journal, and call the
// returned function afterwards; a signal that arrives in between waits.
func (s *Started) interceptStop() (counted func()) {
	if s.ProcessID == "" {
		return func() {}
	}
	handle, end := intercept(func() {
		if !s.Booted {
			_ = s.Journal.Reload() // Boot may have begun to write
		}
		s.Watchdog.Over()
		s.ExpectExit()
	}, unix.SIGINT, unix.SIGTERM)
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
	if ended, err := unix.Wait4(pid, nil, unix.WNOHANG, nil); ended != 0 || err != nil { // not a running child
		return
	}
	for err := unix.Kill(pid, unix.SIGKILL); err == nil || errors.Is(err, unix.EINTR); {
		_, err = unix.Wait4(pid, nil, 0, nil) // until there is no such child
	}
}
