package sched

import (
	"runtime"
	"sync"
)

// ReserveThreads leaves idle threads with the Go runtime, which keeps them. The runtime aborts if it cannot create a
// thread, so a process needs them if it must outlive a release that shares its limit. Threads that are idle already
// count, so repeated calls add none.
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
