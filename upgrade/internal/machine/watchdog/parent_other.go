//go:build unix && !linux

package watchdog

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// selfPath starts the program at its path: nothing else has the name yet.
func selfPath(p binfile.Program) string { return p.Path }

// A parent is the server as its watchdog sees it.
type parent struct {
	pid  int
	gone chan struct{} // closed when it is our parent no more
}

// watchParent returns nil if process pid is not our parent any more.
func watchParent(pid int) *parent {
	if os.Getppid() != pid {
		return nil
	}
	p := &parent{pid: pid, gone: make(chan struct{})}
	go func() {
		defer close(p.gone)
		for os.Getppid() == pid {
			time.Sleep(20 * time.Millisecond)
		}
	}()
	return p
}

// kill reports whether the server is dead.
func (p *parent) kill() bool {
	if os.Getppid() == p.pid {
		_ = unix.Kill(p.pid, unix.SIGKILL)
	}
	select {
	case <-p.gone:
		return true
	case <-time.After(killTimeout):
		return false
	}
}

// fate is not to be seen here.
func (p *parent) exitStatus() unix.WaitStatus { return unknownStatus }

// exiting cannot be seen here, so every SIGHUP may come from the exit of the server.
func (p *parent) exiting() bool { return true }

func (p *parent) debugged() (stopped, seen bool) { return false, false }
