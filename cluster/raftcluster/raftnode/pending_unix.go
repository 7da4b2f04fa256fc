//go:build unix

package raftnode

import (
	"errors"
	"net"
	"syscall"
)

// hasPendingInput reports, without blocking, whether c has unread data or was closed by the peer. A Read with an
// expired deadline cannot detect this, because it checks the deadline first.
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
