package proctest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// Listen listens on a random loopback IP and port, to avoid collisions with other tests on this machine. The listener
// is closed at the end of the test.
//
// To let a server bind the address itself, pass the listener to freeport.Release right before the server starts. On
// Linux the address then stays free. On systems that have only 127.0.0.1, another test may take the port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	var l net.Listener
	var err error
	for try := range 100 {
		host := "127.0.0.1"
		if try == 0 {
			host = fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
		}
		// Stay below the ephemeral port range.
		if l, err = net.Listen("tcp", fmt.Sprintf("%s:%d", host, 10_000+rand.IntN(20_000))); err == nil {
			t.Cleanup(func() { l.Close() })
			return l
		}
	}
	t.Fatalf("no address to listen on: %v", err)
	return nil
}
