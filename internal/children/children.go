// Package children lists the child processes of this one, on Linux and macOS, and reaps them.
package children

import (
	"fmt"
	"os"
)

// A Child is a process whose parent is this one.
type Child struct {
	PID   int
	Name  string
	Ended bool // it is a zombie: nobody has waited for it yet
}

func (c Child) String() string { return fmt.Sprintf("%s (%d)", c.Name, c.PID) }

// Reap waits in the background for the child pid, so that it leaves no zombie. It waits for
// no other child: their exit status belongs to whoever has started them.
func Reap(pid int) {
	if pid <= 0 { // these stand for groups of processes
		return
	}
	if p, err := os.FindProcess(pid); err == nil {
		go p.Wait() // fails at once if it is no child
	}
}
