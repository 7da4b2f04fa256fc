//go:build unix

package restart

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
)

// Clients are not accepted before Ready, so they survive further execs until a binary is ready. Peers are always
// served.
func TestAcceptWhenReady(t *testing.T) {
	t.Parallel()
	p := run(t, serverConfig{WhenReady: true, Silent: true, Peers: "127.0.0.1:0"}, nil)
	at := p.first
	asked := func() {
		t.Helper()
		for range 20 { // enough time for the process's other accept loop to run
			c := dial(t, at.PeersAddr)
			io.WriteString(c, "vote?")
			if _, err := io.ReadFull(c, make([]byte, 5)); err != nil {
				t.Fatalf("a member was not answered: %v", err)
			}
			c.Close()
		}
	}
	for _, binaries := range []int{3, 2} { // only the last binary of each series becomes ready
		var early []net.Conn
		for range binaries - 1 {
			early = append(early, dial(t, at.Addr))
			asked()
			if at = p.command("exec"); at.Err != "" {
				t.Fatal(at.Err)
			}
		}
		asked()
		p.command("ready")
		for _, c := range append(early, dial(t, at.Addr)) {
			roundTrip(t, c)
		}
		if at = p.command("exec"); at.Err != "" {
			t.Fatal(at.Err)
		}
	}
}

// A listener opened after Ready accepts at once, and a server can shut down before it is ready.
func TestAcceptWhenReadyEnds(t *testing.T) {
	s, err := New(Config{AcceptWhenReady: true})
	if err != nil {
		t.Fatal(err)
	}
	listen := func() (net.Listener, chan error) {
		l, err := s.Listen(context.Background(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		accepted := make(chan error, 1)
		go func() {
			c, err := l.Accept()
			if err == nil {
				c.Close()
			}
			accepted <- err
		}()
		return l, accepted
	}
	early, accepted := listen()
	early.Close()
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("closed before Ready: %v", err)
	}
	if err := s.Ready(); err != nil {
		t.Fatal(err)
	}
	late, accepted := listen()
	defer late.Close()
	dial(t, late.Addr().String())
	if err := <-accepted; err != nil {
		t.Errorf("opened after Ready: %v", err)
	}
}
