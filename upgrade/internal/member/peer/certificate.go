package peer

import (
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

// A Certificate is for how long that of a server holds, those that lead to its authority
// included.
type Certificate struct {
	From, Until time.Time
}

// Lifetime is the time for which it was made.
func (c Certificate) Lifetime() time.Duration { return c.Until.Sub(c.From) }

// certificateCache are those that members have shown, by address.
type certificateCache struct {
	mu   sync.Mutex
	seen map[string]cachedCertificate
}

type cachedCertificate struct {
	Certificate
	err error
	at  time.Time
}

// Certificate returns that which the server at the address of m shows to anybody; zero if
// it speaks no TLS. It may have been seen up to age ago. Nothing is sent to the server,
// and nothing is believed because of it.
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
	if fresh.Certificate, fresh.err = p.inspectCertificate(ctx, u); fresh.err != nil {
		fresh.err = fmt.Errorf("upgrade: inspect the certificate of %s: %w", nameAndAddr(m), fresh.err)
	}
	if ctx.Err() == nil {
		p.certificates.mu.Lock()
		p.certificates.seen[m.Addr] = fresh
		p.certificates.mu.Unlock()
	}
	return fresh.Certificate, fresh.err
}

func (p Client) inspectCertificate(ctx context.Context, u *url.URL) (c Certificate, err error) {
	port := u.Port()
	if port == "" {
		port = "443"
	}
	name := u.Hostname() // the server may choose its certificate by it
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
		InsecureSkipVerify: true, // it is only looked at, also where it has expired
		// A server that wants to see ours ends the handshake after this.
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
