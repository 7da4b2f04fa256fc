package proctest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// Listen listens on a loopback address of its own: two servers never meet there,
// whatever else runs on this machine, tests of other packages and other runs of
// the same ones included. It is closed with t at the latest.
//
// A server that is to listen there by itself gets the text of the address. Pass the
// listener to freeport.Release right before the server starts. On Linux the address then
// stays free; where there is only 127.0.0.1, another test may take the port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	var l net.Listener
	var err error
	for try := range 100 {
		host := "127.0.0.1"
		if try == 0 {
			host = fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
		}
		// Below the ports that systems give to those who name none.
		if l, err = net.Listen("tcp", fmt.Sprintf("%s:%d", host, 10_000+rand.IntN(20_000))); err == nil {
			t.Cleanup(func() { l.Close() })
			return l
		}
	}
	t.Fatalf("no address to listen on: %v", err)
	return nil
}
