//go:build unix

package raftnode

import (
	"net"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// A pooled connection may be taken after the peer has closed it, but before watch has noticed. It must not carry the
// next call.
func TestHasPendingInput(t *testing.T) {
	l := proctest.Listen(t)
	for name, do := range map[string]func(net.Conn){
		"closed": func(c net.Conn) { c.Close() },
		"spoken": func(c net.Conn) { c.Write([]byte("x")) },
	} {
		ours, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer ours.Close()
		theirs, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer theirs.Close()
		if hasPendingInput(ours) {
			t.Errorf("%s: heard before anything was said", name)
		}
		do(theirs)
		for deadline := time.Now().Add(10 * time.Second); !hasPendingInput(ours); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%s: not heard", name)
			}
		}
	}
}
