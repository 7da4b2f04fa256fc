//go:build !unix

package raftnode

import "net"

// hasPendingInput returns false, because peeking at a socket is implemented only for Unix.
func hasPendingInput(net.Conn) bool { return false }
