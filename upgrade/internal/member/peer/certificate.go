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
	"net/url"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
)

// A Certificate is the validity period of the certificate that expires first in a server's TLS chain.
type Certificate struct {
	From, Until time.Time
}

// Lifetime returns the length of the validity period.
func (c Certificate) Lifetime() time.Duration { return c.Until.Sub(c.From) }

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

// Certificate returns the validity period of the TLS certificate of m, or zero if m does not use TLS. The result may be
// cached for up to maxAge. No request is sent, and the certificate is not used to establish trust.
func (p Client) Certificate(ctx context.Context, m cluster.Member, maxAge time.Duration) (Certificate, error) {
	u, err := url.Parse(m.Addr)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" {
		return Certificate{}, nil
	}
	p.certificates.mu.Lock()
	last, known := p.certificates.seen[m.Addr]
	p.certificates.mu.Unlock()
	if known && time.Since(last.at) < maxAge {
		return last.Certificate, last.err
	}
	fresh := cachedCertificate{at: time.Now()}
	fresh.Certificate, fresh.err = p.inspectCertificate(ctx, u)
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

// inspectCertificate makes a TLS handshake with the server at u, and returns the validity period of the certificate in
// its chain that expires first.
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
				if c.Until.IsZero() || cert.NotAfter.Before(c.Until) {
					c = Certificate{cert.NotBefore, cert.NotAfter}
				}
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
