package freeport

import (
	"net"
	"syscall"
)

// Release closes a TCP listener, and stops every copy of its socket from listening. A server that
// sets SO_REUSEADDR, as Go does, can use the address at once.
func Release(l net.Listener) error {
	if socket, err := l.(*net.TCPListener).SyscallConn(); err == nil {
		// This fails only if l is closed, which Close reports.
		socket.Control(func(fd uintptr) { syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
	return l.Close()
}
