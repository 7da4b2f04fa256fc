package restart

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// sentByKernel returns how many bytes the peer of a TCP connection has acknowledged, and how long ago data was last
// sent. Unlike counting the writes, this also covers sendfile, and is not delayed by the send buffer.
func sentByKernel(c net.Conn) (bytes int64, ago time.Duration, ok bool) {
	tcp, isTCP := c.(*net.TCPConn)
	if !isTCP {
		return 0, 0, false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, 0, false
	}

	var info *unix.TCPInfo
	closed := raw.Control(func(fd uintptr) {
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	if closed != nil || err != nil {
		return 0, 0, false
	}
	return int64(info.Bytes_acked), time.Duration(info.Last_data_sent) * time.Millisecond, true
}
