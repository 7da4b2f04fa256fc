package sched

import (
	"runtime"
	"sync"
)

// ReserveThreads makes the Go runtime create idle OS threads for later use. The runtime aborts if it cannot create a
// thread, so a process needs this reserve to survive a faulty release that exhausts their shared thread limit. Idle
// threads are reused, so repeated calls add none.
func ReserveThreads() {
	const threads = 12
	var locked, done sync.WaitGroup
	locked.Add(threads)
	for range threads {
		done.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	done.Wait()
}
