package restart

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// sendStateOf asks the kernel about a TCP connection. Unlike counting the writes, this also covers sendfile, and is not
// delayed by the send buffer.
func sendStateOf(c net.Conn) (state sendState, ok bool) {
	tcp, isTCP := c.(*net.TCPConn)
	if !isTCP {
		return sendState{}, false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return sendState{}, false
	}

	var info *unix.TCPInfo
	controlErr := raw.Control(func(fd uintptr) {
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	if controlErr != nil || err != nil {
		return sendState{}, false
	}
	return sendState{
		acknowledged: int64(info.Bytes_acked),
		idleFor:      time.Duration(info.Last_data_sent) * time.Millisecond,
		hasBacklog:   info.Notsent_bytes > 0,
	}, true
}
