//go:build linux || darwin || freebsd || netbsd || dragonfly

package startup

import (
	"syscall"
	"unsafe"

	"github.com/leaderlast/leaderlast/internal/sigaction"
)

// stopTimers disarms the three timers of setitimer(2), and returns a function that rearms them. Timers survive an exec
// but signal handlers do not, so the timer of a running CPU profile would kill the next binary.
//
// It also ignores their signals, since one may be pending already, or another thread may set a timer again. The Go
// runtime of the next binary installs its handlers regardless.
func stopTimers() (restart func()) {
	type itimerval struct{ interval, value syscall.Timeval }
	set := func(which int, value, old *itimerval) {
		syscall.RawSyscall(syscall.SYS_SETITIMER, uintptr(which),
			uintptr(unsafe.Pointer(value)), uintptr(unsafe.Pointer(old)))
	}

	// The index is the timer: ITIMER_REAL, ITIMER_VIRTUAL and ITIMER_PROF.
	signals := [...]syscall.Signal{syscall.SIGALRM, syscall.SIGVTALRM, syscall.SIGPROF}
	var saved [len(signals)]itimerval
	var restoreHandlers [len(signals)]func()
	for which, sig := range signals {
		set(which, &itimerval{}, &saved[which]) // a zero value disarms the timer
		restoreHandlers[which], _ = sigaction.Ignore(sig)
	}

	return func() {
		for which := range signals {
			restoreHandlers[which]()
			set(which, &saved[which], nil)
		}
	}
}
