//go:build unix

package raftnode

import (
	"errors"
	"net"
	"syscall"
)

// hasPendingInput reports whether something has come on a connection that nobody has read yet: its
// end, too. A read whose deadline is over does not tell: it looks at the deadline first.
func hasPendingInput(c net.Conn) (yes bool) {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	rc, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	err = rc.Control(func(fd uintptr) {
		var b [1]byte
		_, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK) // Go's sockets never block
		yes = !errors.Is(err, syscall.EAGAIN) && !errors.Is(err, syscall.EINTR)
	})
	return yes || err != nil
}
