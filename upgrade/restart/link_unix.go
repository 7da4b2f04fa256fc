//go:build unix

package restart

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// claimLink returns the connection to the old process of a hand-over if this process is its successor. Otherwise it
// returns nil and leaves the descriptor untouched.
func claimLink(l *link, parent int) *parentProcess {
	nonce := make([]byte, len(l.Nonce))
	if l.FD < firstFD || len(nonce) == 0 {
		return nil
	}

	// The nonce identifies the link. Only peek at it, since the descriptor may be something else.
	n, _, err := unix.Recvfrom(l.FD, nonce, unix.MSG_PEEK|unix.MSG_DONTWAIT)
	if err != nil || string(nonce[:n]) != l.Nonce {
		return nil
	}

	// A child of the successor may have inherited the descriptor, and l through its environment. It is recognized by
	// having another parent while the old process still holds the link open.
	if os.Getppid() != parent && !peerClosed(l.FD) {
		return nil
	}

	// The link is ours, so consume the nonce.
	if _, _, err := unix.Recvfrom(l.FD, nonce, unix.MSG_DONTWAIT); err != nil {
		return nil
	}
	if setCloseOnExec(l.FD, true) != nil || unix.SetNonblock(l.FD, true) != nil {
		return nil
	}
	link := os.NewFile(uintptr(l.FD), "link to the previous process")
	return &parentProcess{pid: parent, link: link, unfit: make(chan struct{})}
}

// peerClosed reports whether the other end of a socket pair is closed.
func peerClosed(fd int) bool {
	p := []unix.PollFd{{Fd: int32(fd)}}
	n, err := unix.Poll(p, 0)
	return err == nil && n == 1 && p[0].Revents&unix.POLLHUP != 0
}

// openLink creates the socket pair between the old and the new process of a hand-over, and writes nonce into it for the
// new process to read. Only ours supports deadlines.
func openLink(nonce string) (ours *os.File, theirs int, err error) {
	fds, err := privateSocketPair()
	if err != nil {
		return nil, -1, os.NewSyscallError("socketpair", err)
	}

	_, err = unix.Write(fds[0], []byte(nonce))
	if err == nil {
		err = unix.SetNonblock(fds[0], true)
	}
	if err != nil {
		unix.Close(fds[0])
		unix.Close(fds[1])
		return nil, -1, os.NewSyscallError("link", err)
	}
	return os.NewFile(uintptr(fds[0]), "link to the successor"), fds[1], nil
}

// privateSocketPair creates a socket pair that no child inherits: it blocks forks until close-on-exec is set.
func privateSocketPair() ([2]int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(fds[0])
		unix.CloseOnExec(fds[1])
	}
	return fds, err
}

// duplicate returns a duplicate of c's descriptor, or -1 if c is closed.
func duplicate(c syscall.Conn) (fd int, err error) {
	rc, err := c.SyscallConn()
	if err != nil {
		return -1, nil // closed
	}
	var dup error
	if err := rc.Control(func(n uintptr) { fd, dup = unix.FcntlInt(n, unix.F_DUPFD_CLOEXEC, firstFD) }); err != nil {
		return -1, nil
	}
	return fd, os.NewSyscallError("dup", dup)
}
