package raftcluster

import (
	"net"
	"net/netip"
	"testing"
)

// A bound is a listener of which only the address is used.
type bound struct {
	net.Listener
	addr string
}

func (b bound) Addr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(b.addr)) }

// Whether the port of ListenTCP is open is known before any connection. It depends on the bound address, not on the
// advertised one.
func TestOpenPortOfListenTCP(t *testing.T) {
	for _, c := range []struct{ bind, advertise, want string }{
		{"192.0.2.1:7000", "192.0.2.1:7000", "192.0.2.1:7000"},
		{"[::]:7000", "127.0.0.1:7000", "[::]:7000"},
		{"127.0.0.2:7000", "192.0.2.1:7000", ""},
		{"[::1]:7000", "[::1]:7000", ""},
	} {
		port := tcp{bound{addr: c.bind}, bound{addr: c.advertise}.Addr()}
		plain, _ := Share(port)
		withTLS, _ := Share(secure{tcp: port})
		if got, other := plain.(*shared).exposure.openPort(), withTLS.(*shared).exposure.openPort(); got != c.want || other != "" {
			t.Errorf("%+v: %q, and with TLS %q", c, got, other)
		}
	}
}
