// Package children lists and reaps the child processes of this process. Listing works on Linux and macOS.
package children

import (
	"fmt"
	"os"
)

// A Child is a process whose parent is this one.
type Child struct {
	PID   int
	Name  string
	Ended bool // it has exited, but has not been reaped (a zombie)
}

func (c Child) String() string { return fmt.Sprintf("%s (%d)", c.Name, c.PID) }

// Reap waits for the child pid in the background, so that it leaves no zombie. It reaps no other child, because the
// code that started those needs their exit status. If a signal has killed the child, it calls killed.
func Reap(pid int, killed func()) {
	if pid <= 0 { // wait(2) would treat these as process groups
		return
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		return
	}

	go func() {
		// Wait closes the process's descriptor only if it succeeds. It fails if another goroutine has reaped pid.
		defer p.Release()

		state, err := p.Wait() // fails at once if pid is not a child
		if err == nil && !state.Exited() {
			killed()
		}
	}()
}
