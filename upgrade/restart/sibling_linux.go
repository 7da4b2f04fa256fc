package restart

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/pidfd"
)

// A sibling is a process that this one has started as a child of its own parent.
type sibling struct {
	fd int // its pidfd, or -1 if the kernel does not support that
}

// newSibling returns the attributes for forking a process as a child of this process's parent, so that systemd can
// supervise it, and a handle for awaiting its exit. The fork fills in the handle's pidfd.
func newSibling() (*sibling, *syscall.SysProcAttr) {
	b := &sibling{fd: -1}
	return b, &syscall.SysProcAttr{Cloneflags: unix.CLONE_PARENT, PidFD: &b.fd}
}

// wait waits for the sibling to exit, and returns its status if available. Only the parent could call wait(2).
func (b *sibling) wait(pid int) (status syscall.WaitStatus, known bool) {
	if b.fd < 0 { // a kernel before 5.2
		for unix.Kill(pid, 0) != unix.ESRCH {
			time.Sleep(20 * time.Millisecond)
		}
		return 0, false
	}
	defer unix.Close(b.fd)
	pidfd.Await(b.fd)
	exit := pidfd.ExitStatus(pid, b.fd)
	return syscall.WaitStatus(exit), exit != pidfd.Unknown
}
