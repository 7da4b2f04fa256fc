package restart

import (
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// minClientTimeout is the shortest plausible timeout for a silent client. A server that closes a new connection sooner
// has dropped it.
const minClientTimeout = time.Second

// dropped returns the possible protocols of c if the server closed it before its first request, and 0 otherwise. Canary
// analysis uses this to detect a release to which clients cannot connect, as with broken TLS. It must be called when c
// is closed, before the state of t is updated.
//
// A connection does not count as dropped if its client disconnects without sending, is silent until a timeout, or gets
// an error response from net/http.
func (t *tracker) dropped(c net.Conn) traffic.Protocol {
	// A connection has had no request yet while it is new, or while it negotiates TLS (tlsProto).
	stillNew := http.ConnState(t.state.Load()) == http.StateNew
	if !stillNew && t.proto.Load() != tlsProto {
		return 0 // neither applies, so the connection has got as far as a request
	}

	spoken := t.spokenProtocols()
	switch c := c.(type) {
	case interface{ ConnectionState() tls.ConnectionState }: // the server speaks TLS
		state := c.ConnectionState()
		if state.HandshakeComplete {
			return 0 // the client was able to connect
		}

		// The incomplete handshake counts as dropped if the client has sent anything (dirty). A listener of the
		// application does not track reads, so there a negotiated version is the only evidence.
		if t.dirty.Load() || state.Version != 0 {
			return spoken
		}
	case interface{ tracked() *tracker }: // the server does not speak TLS
		if spoken == traffic.TLS {
			return spoken // but the client does
		}
	}

	// No failure of TLS is evident. The connection still counts if the server closed it too soon for a timeout.
	if t.closedEarlyByServer() {
		return spoken
	}
	return 0
}

// spokenProtocols returns the protocol that the client has spoken. Without evidence, it returns both.
func (t *tracker) spokenProtocols() traffic.Protocol {
	switch t.proto.Load() {
	case tlsProto:
		return traffic.TLS
	case plainProto, http2Proto:
		return traffic.Plain
	}
	return traffic.Plain | traffic.TLS
}

// closedEarlyByServer reports whether the server has closed a new connection while the client was still there, and too
// soon for a timeout.
func (t *tracker) closedEarlyByServer() bool {
	if t.raw == nil {
		return false // on a listener of the application, it is unknown who has closed it
	}
	if http.ConnState(t.state.Load()) != http.StateNew || t.hungUp.Load() {
		return false
	}
	return time.Duration(t.s.now()-t.accepted) < minClientTimeout
}
