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
		if next := (Certificate{From: cert.NotBefore, Until: cert.NotAfter, subject: cert.Subject.String()}); byUrgency(next, c) < 0 {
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

// Certificate returns the most urgent TLS certificate of m, or zero if m does not use TLS. It inspects the connection
// that p.HTTP makes to m, and m.Addr if that is an https URL: with raft these are different ports. The result may be
// cached for up to maxAge, and is not used to establish trust.
func (p Client) Certificate(ctx context.Context, m cluster.Member, maxAge time.Duration) (Certificate, error) {
	u, err := url.Parse(m.Addr)
	https := err == nil && u.Scheme == "https" && u.Hostname() != ""
	if !https && p.HTTP == nil {
		return Certificate{}, nil
	}
	p.certificates.mu.Lock()
	last, known := p.certificates.seen[m.Addr]
	p.certificates.mu.Unlock()
	if known && time.Since(last.at) < maxAge {
		return last.Certificate, last.err
	}
	fresh := cachedCertificate{at: time.Now()}
	var direct sync.WaitGroup
	if https {
		direct.Go(func() { fresh.Certificate, fresh.err = p.inspectCertificate(ctx, u) })
	}
	used, resumed := p.certificateInUse(ctx, m)
	direct.Wait()
	// A resumed session shows the certificate of its first handshake, which may have been renewed since.
	if !used.Until.IsZero() && (!resumed || fresh.Until.IsZero()) {
		fresh.Certificate = slices.MinFunc([]Certificate{used, fresh.Certificate}, byUrgency)
		fresh.err = nil
		fresh.rejected = used.rejected
	}
	if fresh.err != nil {
		fresh.err = fmt.Errorf("upgrade: inspect the certificate of %s: %w", nameAndAddr(m), fresh.err)
	}
	if ctx.Err() == nil {
		p.certificates.mu.Lock()
		p.certificates.seen[m.Addr] = fresh
		p.certificates.mu.Unlock()
	}
	return fresh.Certificate, fresh.err
}

// maxPooled limits how many pooled connections certificateInUse closes to get a new one.
const maxPooled = 16

// certificateInUse returns the most urgent certificate of a connection that p.HTTP makes to m, including the CA's, and
// whether the TLS session was resumed. It returns zero if there is no connection, or none with a TLS state.
func (p Client) certificateInUse(ctx context.Context, m cluster.Member) (c Certificate, resumed bool) {
	var state tls.ConnectionState
	for range maxPooled { // a pooled connection may be older than the certificate
		var got atomic.Pointer[httptrace.GotConnInfo]
		traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) { got.Store(&i) }})
		// Every library version refuses this request without doing any work.
		resp, err := p.do(traced, http.MethodGet, m, "check", nil, http.Header{"Connection": {"close"}})
		var invalid *tls.CertificateVerificationError
		if err == nil {
			_ = resp.Body.Close()
		} else if errors.As(err, &invalid) {
			c = mostUrgent(c, invalid.UnverifiedCertificates...)
			c.rejected = invalid.Err
			return c, false
		}
		info := got.Load()
		if info == nil {
			return c, false
		}
		if conn, ok := info.Conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
			state = conn.ConnectionState()
		}
		if !info.Reused || !state.HandshakeComplete {
			break
		}
	}
	c = mostUrgent(c, state.PeerCertificates...)
	for i, chain := range state.VerifiedChains { // one valid chain is enough, as during the rotation of a CA
		if next := mostUrgent(Certificate{}, chain...); i == 0 || byUrgency(next, c) > 0 {
			c = next
		}
	}
	return c, state.DidResume
}

// inspectCertificate makes a TLS handshake with the server at u, and returns the most urgent certificate in its chain.
func (p Client) inspectCertificate(ctx context.Context, u *url.URL) (c Certificate, err error) {
	port := cmp.Or(u.Port(), "443")
	name := u.Hostname() // the server may select its certificate by name
	if p.HTTP != nil {
		if t, ok := p.HTTP.Transport.(*http.Transport); ok {
			// Clone, because the transport sets this field at its first request.
			if config := t.Clone().TLSClientConfig; config != nil && config.ServerName != "" {
				name = config.ServerName
			}
		}
	}
	d := tls.Dialer{Config: &tls.Config{
		ServerName: name, MinVersion: tls.VersionTLS12,
		InsecureSkipVerify: true, // the certificate is only inspected, even if it has expired
		// A server that requires a client certificate aborts the handshake after this callback.
		VerifyPeerCertificate: func(chain [][]byte, _ [][]*x509.Certificate) error {
			for _, der := range chain {
				cert, err := x509.ParseCertificate(der)
				if err != nil {
					return err
				}
				c = mostUrgent(c, cert)
			}
			return nil
		},
	}}
	conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if err == nil {
		_ = conn.Close()
	}
	switch {
	case !c.Until.IsZero():
		return c, nil
	case err == nil:
		err = errors.New("it presents no certificate")
	}
	return c, err
}
