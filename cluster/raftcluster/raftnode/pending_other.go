//go:build !unix

package raftnode

import "net"

func hasPendingInput(net.Conn) bool { return false }
