//go:build unix

package sched

import (
	"os"
	"runtime"
	"time"
)

// yieldBound ends a Yield on a server whose cores are never free.
const yieldBound = 2 * time.Millisecond

// Yield lets other goroutines run, also those for which something has arrived from the
// network. It leaves no core idle.
//
// Gosched alone does not do that: while any goroutine can run, the runtime polls the
// network only every 10 ms. So Yield waits for the poller itself, on a pipe that is ready.
func Yield() {
	defer runtime.Gosched() // to those that were woken with this one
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
	written := false
	_ = raw.Read(func(uintptr) (done bool) {
		if written {
			return true
		}
		written = true
		_, err := w.Write([]byte{0})
		return err != nil
	})
}
