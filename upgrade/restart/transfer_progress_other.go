//go:build !linux

package restart

import "net"

// sendStateOf returns false, because only Linux is asked about its connections.
func sendStateOf(net.Conn) (state sendState, ok bool) { return sendState{}, false }
