package watchdog

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/pidfd"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// selfPath starts the program that runs, whatever has its name by now.
func selfPath(binfile.Program) string { return "/proc/self/exe" }

// A parent is the server as its watchdog sees it.
type parent struct {
	pid  int
	fd   int           // that stands for the process, and for no other
	gone chan struct{} // closed when no thread of it is left
}

// watchParent returns nil if process pid is not our parent any more.
func watchParent(pid int) *parent {
	p := &parent{pid: pid, fd: -1, gone: make(chan struct{})}
	if fd, err := unix.PidfdOpen(pid, 0); err == nil {
		p.fd = fd // close-on-exec
	}
	if os.Getppid() != pid {
		return nil
	}
	go p.await()
	return p
}

func (p *parent) await() {
	defer close(p.gone)
	if p.fd < 0 { // a kernel before 5.3, or one that was told to refuse it
		for os.Getppid() == p.pid {
			time.Sleep(20 * time.Millisecond)
		}
		return
	}
	pidfd.Await(p.fd)
}

// kill reports whether the server is dead.
func (p *parent) kill() bool {
	if p.fd >= 0 {
		_ = unix.PidfdSendSignal(p.fd, unix.SIGKILL, nil, 0)
	} else if os.Getppid() == p.pid {
		_ = unix.Kill(p.pid, unix.SIGKILL)
	}
	select {
	case <-p.gone:
		return true
	case <-time.After(killTimeout):
		return false
	}
}

// exitStatus is how the dead server ended. Once its own parent has asked for that, kernels
// before 6.15 do not tell any more.
func (p *parent) exitStatus() unix.WaitStatus { return pidfd.Fate(p.pid, p.fd) }

func (p *parent) exiting() bool { return pidfd.Exiting(p.pid) }

func (p *parent) debugged() (stopped, seen bool) { return pidfd.Debugged(p.pid) }
