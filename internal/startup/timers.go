//go:build linux || darwin || freebsd || netbsd || dragonfly

package startup

import (
	"syscall"
	"unsafe"
)

// stopTimers disarms the three timers of setitimer(2), and returns a function that rearms them. Timers survive an exec
// but signal handlers do not, so the timer of a running CPU profile would kill the next binary.
func stopTimers() (restart func()) {
	type itimerval struct{ interval, value syscall.Timeval }
	set := func(which int, to, was *itimerval) {
		syscall.RawSyscall(syscall.SYS_SETITIMER, uintptr(which), uintptr(unsafe.Pointer(to)), uintptr(unsafe.Pointer(was)))
	}
	var timers [3]itimerval // ITIMER_REAL, ITIMER_VIRTUAL and ITIMER_PROF
	for which := range timers {
		set(which, &itimerval{}, &timers[which])
	}
	return func() {
		for which := range timers {
			set(which, &timers[which], nil)
		}
	}
}
