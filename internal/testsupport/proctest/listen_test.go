package proctest

import (
	"net"
	"testing"
)

// An address stays free for the server that gets it.
func TestListen(t *testing.T) {
	seen := map[string]bool{}
	for range 200 {
		l := Listen(t)
		addr := l.Addr().String()
		if seen[addr] {
			t.Errorf("%s is given out twice", addr)
		}
		seen[addr] = true
		l.Close()
		again, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		again.Close()
	}
}
