//go:build unix

package restart

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// RFC 9113, sections 3.4 and 6. The fields of the request are from RFC 7541, appendix A.
const (
	clientPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	requestFrame  = "\x00\x00\x06\x01\x05\x00\x00\x00\x01" + "\x82\x86\x84\x01\x01a"
	goAwayFrame   = "\x00\x00\x08\x07\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00"
)

// lateClient returns a server and an HTTP/2 client whose request is answered with GOAWAY, but which has not read that.
func lateClient(t *testing.T, quiet time.Duration) (*Sockets, net.Conn) {
	t.Helper()
	s, err := New(Config{LameDuck: -1, DrainBound: time.Minute, Quiet: quiet})
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	srv := &http.Server{Protocols: new(http.Protocols)}
	srv.Handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { close(served) })
	srv.Protocols.SetUnencryptedHTTP2(true)
	if err := s.Attach(srv); err != nil {
		t.Fatal(err)
	}
	go srv.Serve(l)
	t.Cleanup(func() { srv.Close() })

	s.lameDuck.Store(true)
	s.announcePause()
	c := dial(t, l.Addr().String())
	io.WriteString(c, clientPreface+requestFrame)
	<-served
	poll(t.Context(), func() bool { _, inFlight, _ := s.countConns(); return inFlight == 0 })
	return s, c
}

// A distant or stalled client sends frames until it reads GOAWAY. A closed connection would answer them with a reset,
// which fails the client's requests.
func TestClientHasTimeToReadGoAway(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	const quiet = 500 * time.Millisecond // net/http itself disconnects after a second
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	for name, awaitClients := range map[string]func(*testing.T, *Sockets){
		"drain":                    func(t *testing.T, s *Sockets) { drained(t, s)() },
		"hand-over":                func(t *testing.T, s *Sockets) { s.awaitLingering(t.Context(), true) },
		"hand-over after its time": func(t *testing.T, s *Sockets) { s.awaitLingering(expired, false) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			begun := time.Now()
			s, _ := lateClient(t, quiet)
			awaitClients(t, s)
			if waited := time.Since(begun); waited < quiet {
				t.Errorf("the client had %v, want at least %v", waited, quiet)
			}
		})
	}
}

// A client that receives GOAWAY late still sends frames, if only its own GOAWAY. They do not count as a request.
func TestFramesAfterGoAwayAreNotCut(t *testing.T) {
	t.Parallel()
	s, c := lateClient(t, time.Millisecond)
	if _, _, err := s.beginDrain(false); err != nil {
		t.Fatal(err)
	}
	poll(t.Context(), func() bool { busy, unsettled, _, _ := s.settle(false); return busy+unsettled == 0 })
	io.WriteString(c, goAwayFrame)
	if s.resumeLateRequests() {
		t.Error("the frame counts as a late request")
	}
	if r := s.restartCost().Counts; r.Cut != 0 || r.Retired != 1 {
		t.Errorf("%+v, want one connection retired and none cut", r)
	}
}
