//go:build unix

package sched

import (
	"os"
	"runtime"
	"time"
)

// yieldBound limits the duration of a Yield on a server whose cores are always busy.
const yieldBound = 2 * time.Millisecond

// Yield lets other goroutines run, including those whose network input has just arrived. It leaves no core idle.
//
// runtime.Gosched is not enough: while any goroutine is runnable, the runtime polls the network only every 10 ms. Yield
// therefore blocks in the network poller, on a pipe that is already readable.
func Yield() {
	defer runtime.Gosched() // run the goroutines that the same poll has woken
	r, w, err := os.Pipe()
	if err != nil {
		return
	}
	defer r.Close()
	defer w.Close()

	raw, err := r.SyscallConn()
	if err != nil || r.SetReadDeadline(time.Now().Add(yieldBound)) != nil {
		return
	}

	// Read calls the callback, and waits in the poller if that returns false. The first call makes the pipe readable
	// and returns false. The second call ends the Read.
	written := false
	_ = raw.Read(func(uintptr) (done bool) {
		if written {
			return true
		}
		written = true
		_, err := w.Write([]byte{0})
		return err != nil // after a failed write, there is nothing to wait for
	})
}
