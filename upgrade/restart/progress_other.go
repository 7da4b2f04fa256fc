//go:build !linux

package restart

import (
	"net"
	"time"
)

func sentByKernel(net.Conn) (bytes int64, ago time.Duration, ok bool) { return 0, 0, false }
