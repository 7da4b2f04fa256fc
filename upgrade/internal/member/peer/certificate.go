package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// A Certificate describes the certificate that needs renewal first, among those on which connections to a member depend.
type Certificate struct {
	From, Until time.Time

	subject  string
	rejected error // why this member's client does not accept the other's chain
}

// Lifetime returns the length of the validity period.
func (c Certificate) Lifetime() time.Duration { return c.Until.Sub(c.From) }

// byUrgency orders certificates by expiry, with the overdue ones first, so that a short-lived one cannot hide them. The
// zero Certificate is last.
func byUrgency(a, b Certificate) int {
	rank := func(c Certificate) int {
		switch {
		case c.Until.IsZero():
			return 2
		case time.Until(c.Until) >= renewBefore(c):
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a)-rank(b), a.Until.Compare(b.Until))
}

// mostUrgent returns the certificate that needs renewal first, among c and chain.
func mostUrgent(c Certificate, chain ...*x509.Certificate) Certificate {
	for _, cert := range chain {
		next := Certificate{From: cert.NotBefore, Until: cert.NotAfter, subject: cert.Subject.String()}
		if byUrgency(next, c) < 0 {
			c = next
		}
	}
	return c
}

// A certificateCache holds the certificates that members have presented, by address.
type certificateCache struct {
	mu   sync.Mutex
	seen map[string]cachedCertificate
}

type cachedCertificate struct {
	Certificate
	err error
	at  time.Time
}

func (c *certificateCache) get(addr string) (cachedCertificate, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cached, found := c.seen[addr]
	return cached, found
}

func (c *certificateCache) put(addr string, cached cachedCertificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen[addr] = cached
}

// Certificate returns the most urgent TLS certificate of m, or zero if m does not use TLS. It inspects the connection
// that p.HTTP makes to m, and m.Addr if that is an https URL: with raft these are different ports. The result may be
// cached for up to maxAge, and is not used to establish trust.
func (p Client) Certificate(ctx context.Context, m cluster.Member, maxAge time.Duration) (Certificate, error) {
	addr, err := url.Parse(m.Addr)
	https := err == nil && addr.Scheme == "https" && addr.Hostname() != ""
	if !https && p.HTTP == nil {
		return Certificate{}, nil
	}
	if cached, found := p.certificates.get(m.Addr); found && time.Since(cached.at) < maxAge {
		return cached.Certificate, cached.err
	}

	fresh := p.inspectBothPorts(ctx, m, addr, https)
	if fresh.err != nil {
		fresh.err = fmt.Errorf("upgrade: inspect the certificate of %s: %w", nameAndAddr(m), fresh.err)
	}
	if ctx.Err() == nil {
		p.certificates.put(m.Addr, fresh)
	}
	return fresh.Certificate, fresh.err
}

// inspectBothPorts returns the more urgent of two certificates of m. One is from the port to which p.HTTP connects. The
// other is from a direct handshake with addr, which is made only if https is set.
func (p Client) inspectBothPorts(ctx context.Context, m cluster.Member, addr *url.URL, https bool) cachedCertificate {
	direct := cachedCertificate{at: time.Now()}
	var handshake sync.WaitGroup
	if https {
		handshake.Go(func() { direct.Certificate, direct.err = p.inspectCertificate(ctx, addr) })
	}
	inUse, resumed := p.certificateInUse(ctx, m)
	handshake.Wait()

	if inUse.Until.IsZero() { // p.HTTP has seen no certificate
		return direct
	}
	if resumed && !direct.Until.IsZero() {
		// A resumed session shows the certificate of its first handshake, which may have been renewed since.
		return direct
	}

	// A direct handshake that was skipped or has failed leaves a zero certificate, which byUrgency puts last.
	urgent := slices.MinFunc([]Certificate{inUse, direct.Certificate}, byUrgency)
	urgent.rejected = inUse.rejected // the direct handshake verifies nothing
	return cachedCertificate{Certificate: urgent, at: direct.at}
}

// maxPooled limits how many pooled connections certificateInUse closes to get a new one.
const maxPooled = 16

// certificateInUse makes a connection to m through p.HTTP, and returns the most urgent certificate of its chain,
// including the CA's. resumed reports whether the TLS session was resumed. c is zero if there is no TLS connection.
func (p Client) certificateInUse(ctx context.Context, m cluster.Member) (c Certificate, resumed bool) {
	// A pooled connection may be older than the certificate. Each request closes the connection that it uses, so repeat
	// the request until it gets a new connection.
	var state tls.ConnectionState
	for range maxPooled {
		conn, err := p.useUpConnection(ctx, m)

		// If p.HTTP rejects the chain, the error contains the certificates.
		if invalid, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			c = mostUrgent(Certificate{}, invalid.UnverifiedCertificates...)
			c.rejected = invalid.Err
			return c, false
		}
		// Other errors do not matter, because only the connection is needed.
		if conn == nil { // p.HTTP has not connected to m
			return Certificate{}, false
		}

		if tlsConn, ok := conn.Conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
			state = tlsConn.ConnectionState()
		}
		if !conn.Reused || !state.HandshakeComplete {
			break // the connection is new, or does not use TLS
		}
	}
	return mostUrgentInSession(&state), state.DidResume
}

// useUpConnection sends m a request that closes its connection, and returns that connection, or nil if there was none.
func (p Client) useUpConnection(ctx context.Context, m cluster.Member) (*httptrace.GotConnInfo, error) {
	var conn atomic.Pointer[httptrace.GotConnInfo]
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { conn.Store(&info) },
	})

	// Every library version refuses this request without doing any work.
	resp, err := p.do(ctx, http.MethodGet, m, "check", nil, http.Header{"Connection": {"close"}})
	if err == nil {
		_ = resp.Body.Close()
	}
	return conn.Load(), err
}

// mostUrgentInSession returns the certificate of a TLS session that needs renewal first.
func mostUrgentInSession(state *tls.ConnectionState) Certificate {
	if len(state.VerifiedChains) == 0 {
		return mostUrgent(Certificate{}, state.PeerCertificates...)
	}

	// One valid chain is enough, as during the rotation of a CA, so the least urgent chain counts.
	var byChain []Certificate
	for _, chain := range state.VerifiedChains {
		byChain = append(byChain, mostUrgent(Certificate{}, chain...))
	}
	return slices.MaxFunc(byChain, byUrgency)
}

// inspectCertificate makes a TLS handshake with the server at u, and returns the most urgent certificate in its chain.
func (p Client) inspectCertificate(ctx context.Context, u *url.URL) (Certificate, error) {
	var urgent Certificate
	inspect := func(chain [][]byte, _ [][]*x509.Certificate) error {
		for _, der := range chain {
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				return err
			}
			urgent = mostUrgent(urgent, cert)
		}
		return nil
	}

	dialer := tls.Dialer{Config: &tls.Config{
		ServerName:            p.serverName(u), // the server may select its certificate by name
		MinVersion:            tls.VersionTLS12,
		InsecureSkipVerify:    true, // the certificate is only inspected, even if it has expired
		VerifyPeerCertificate: inspect,
	}}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
	if err == nil {
		_ = conn.Close()
	}

	// A server that requires a client certificate aborts the handshake, but only after it has shown its own.
	if !urgent.Until.IsZero() {
		return urgent, nil
	}
	if err != nil {
		return urgent, err
	}
	return urgent, errors.New("it presents no certificate")
}

// serverName returns the name that p.HTTP asks for in a TLS handshake with the server at u.
func (p Client) serverName(u *url.URL) string {
	if p.HTTP == nil {
		return u.Hostname()
	}
	transport, ok := p.HTTP.Transport.(*http.Transport)
	if !ok {
		return u.Hostname()
	}

	// Clone, because the transport sets this field at its first request.
	config := transport.Clone().TLSClientConfig
	if config == nil || config.ServerName == "" {
		return u.Hostname()
	}
	return config.ServerName
}
