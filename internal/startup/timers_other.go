//go:build unix && !(linux || darwin || freebsd || netbsd || dragonfly)

package startup

import "runtime/pprof"

// stopTimers stops a running CPU profile, whose timer would survive the exec and kill the next binary. Go cannot call
// setitimer(2) on this system, so the profile stays off if the exec fails.
func stopTimers() (restart func()) {
	pprof.StopCPUProfile()
	return func() {}
}
