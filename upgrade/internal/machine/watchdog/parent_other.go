//go:build unix && !linux

package watchdog

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// selfPath returns a path that starts the running binary, which has not been replaced yet.
func selfPath(p binfile.Program) string { return p.Path }

// A parent is the server as its watchdog sees it.
type parent struct {
	pid  int
	gone chan struct{} // closed when the server is no longer our parent
}

// watchParent starts monitoring the parent process pid. It returns nil if pid is no longer the parent.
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

// kill sends SIGKILL to the server, and reports whether it died within killTimeout.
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

// exitStatus returns unknownStatus, since this system does not report a parent's exit status.
func (p *parent) exitStatus() unix.WaitStatus { return unknownStatus }

// exiting cannot be determined on this system. It returns true, since any SIGHUP may result from the server's exit.
func (p *parent) exiting() bool { return true }

// debugged reports that this system cannot determine whether a debugger has stopped the server.
func (p *parent) debugged() (stopped, seen bool) { return false, false }
