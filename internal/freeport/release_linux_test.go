package freeport

import (
	"net"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

func TestReleaseWhileACopyIsOpen(t *testing.T) {
	l := proctest.Listen(t)
	inChild, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer inChild.Close()
	if err := Release(l); err != nil {
		t.Fatal(err)
	}
	server, err := net.Listen("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server.Close()
}
