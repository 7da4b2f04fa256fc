//go:build unix

package restart

import (
	"io"
	"net/http"
	"testing"
	"time"
)

// A client that receives GOAWAY late still sends frames, if only its own GOAWAY. They do not count as a request.
func TestFramesAfterGoAwayAreNotCut(t *testing.T) {
	t.Parallel()
	const ( // RFC 9113, sections 3.4 and 6; the fields of the request are from RFC 7541, appendix A
		preface  = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
		settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		request  = "\x00\x00\x06\x01\x05\x00\x00\x00\x01" + "\x82\x86\x84\x01\x01a"
		goodbye  = "\x00\x00\x08\x07\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00"
	)
	s, err := New(Config{LameDuck: -1, DrainBound: time.Minute, Quiet: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.NotFoundHandler(), Protocols: new(http.Protocols)}
	srv.Protocols.SetUnencryptedHTTP2(true)
	if err := s.Attach(srv); err != nil {
		t.Fatal(err)
	}
	go srv.Serve(l)
	defer srv.Close()

	c := dial(t, l.Addr().String())
	io.WriteString(c, preface+settings)
	if _, err := c.Read(make([]byte, 1)); err != nil { // it is accepted
		t.Fatal(err)
	}
	draining := s.Draining()
	go func() {
		<-draining
		io.WriteString(c, request)
	}()
	defer drained(t, s)()
	io.WriteString(c, goodbye)
	if r := s.restartCost().Counts; r.Cut != 0 || r.Retired != 1 {
		t.Errorf("%+v, want one connection retired and none cut", r)
	}
}
