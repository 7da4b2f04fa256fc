//go:build unix && !(linux || darwin || freebsd || netbsd || dragonfly)

package startup

import "runtime/pprof"

// stopTimers ends a running CPU profile, whose timer would outlive the exec and kill the next
// program. Go has no way to call setitimer(2) here, so the profile stays off if the exec fails.
func stopTimers() (restart func()) {
	pprof.StopCPUProfile()
	return func() {}
}
