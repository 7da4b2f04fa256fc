//go:build linux || darwin || freebsd || netbsd || dragonfly

package startup

import (
	"syscall"
	"unsafe"
)

// stopTimers disarms the three timers of setitimer(2). They outlive an exec and their signal
// handlers do not, so the timer of a running CPU profile would kill the next program.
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
