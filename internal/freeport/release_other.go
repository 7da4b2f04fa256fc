//go:build !linux

package freeport

import "net"

// Release closes a TCP listener. On these systems it does not affect copies of the socket.
func Release(l net.Listener) error { return l.Close() }
