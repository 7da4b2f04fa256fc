package peer_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

const year = 365 * 24 * time.Hour

// issue returns a certificate for 127.0.0.1 with its chain, which lacks the root. It is self-signed if ca is nil.
func issue(t *testing.T, name string, ca *tls.Certificate, life, left time.Duration) *tls.Certificate {
	t.Helper()
	public, key, _ := ed25519.GenerateKey(nil)
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(left - life), NotAfter: time.Now().Add(left),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}
	signer := &tls.Certificate{Leaf: c, PrivateKey: key}
	if ca != nil {
		signer = ca
	}
	der, err := x509.CreateCertificate(rand.Reader, c, signer.Leaf, public, signer.PrivateKey)
	if err == nil {
		c, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	issued := &tls.Certificate{Leaf: c, PrivateKey: key}
	if ca != nil {
		issued.Certificate = append([][]byte{der}, ca.Certificate...)
	}
	return issued
}

func trusting(cas ...*tls.Certificate) *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	for _, ca := range cas {
		c.RootCAs.AddCert(ca.Leaf)
	}
	return c
}

// A tlsPort is a server whose certificate can be replaced while it runs.
type tlsPort struct {
	*httptest.Server
	cert atomic.Pointer[tls.Certificate]
}

func newTLSPort(t *testing.T, cert *tls.Certificate, h http.Handler) *tlsPort {
	p := &tlsPort{Server: httptest.NewUnstartedServer(h)}
	p.cert.Store(cert)
	p.Config.ErrorLog = log.New(io.Discard, "", 0)
	p.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{*p.cert.Load()}, NextProtos: []string{"h2", "http/1.1"}}, nil
	}}
	p.EnableHTTP2 = true
	p.StartTLS()
	t.Cleanup(p.Close)
	return p
}

// tunnel returns a client that sends every request to p, whatever its URL, as the raft backends do.
func (p *tlsPort) tunnel(t *testing.T, c *tls.Config) *http.Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&tls.Dialer{Config: c}).DialContext(ctx, "tcp", p.Listener.Addr().String())
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial, DialTLSContext: dial, MaxIdleConnsPerHost: 4}}
	t.Cleanup(client.CloseIdleConnections)
	return client
}

// verdict returns the result of the check that the member self makes of m3 at addr, for a run of three hours.
func verdict(t *testing.T, self string, client *http.Client, addr string) string {
	others := peer.NewOthers(self, peer.NewClient(client, ""), nil, nil)
	checks := others.CheckCertificates(t.Context(), []cluster.Member{{ID: "m3", Addr: addr}}, 3*time.Hour)
	if len(checks) == 0 {
		return "not checked"
	}
	k := checks[0]
	if k.Result == api.Pass {
		return "pass"
	}
	return map[api.Severity]string{api.Warning: "warn: ", api.Blocker: "block: "}[k.Severity] + k.Title + " " + k.Fix.Text
}

func TestCertificateOfTheConnectionInUse(t *testing.T) {
	ca, other, ending := issue(t, "ca", nil, 10*year, year), issue(t, "other", nil, 10*year, year), issue(t, "ending", nil, year, time.Hour)
	good, expiring := issue(t, "m3", ca, year, year/2), issue(t, "m3", ca, year, time.Hour)
	hourly := issue(t, "hourly", ca, time.Hour, 30*time.Minute)
	padded := *good
	padded.Certificate = append(padded.Certificate, issue(t, "unused", other, year, -time.Hour).Certificate...)
	const soon = "block: The certificate of m3 may expire"
	for name, c := range map[string]struct {
		members, operators *tls.Certificate // of each port; without the latter, the member's address is not https
		self, want         string
	}{
		"valid":                     {members: good, want: "pass"},
		"expiring":                  {members: expiring, want: soon},
		"own, expiring":             {members: expiring, self: "m3", want: soon},
		"own, expired":              {members: issue(t, "m3", ca, year, -time.Hour), self: "m3", want: "m3 has expired"},
		"behind a valid https URL":  {members: expiring, operators: good, want: soon},
		"expiring at the https URL": {members: good, operators: expiring, want: soon},
		"behind a short-lived one":  {members: expiring, operators: hourly, want: soon},
		"short-lived, and overdue":  {members: issue(t, "m3", ca, year, 24*time.Hour), operators: hourly, want: "warn: "},
		"expiring CA":               {members: issue(t, "m3", ending, year, year/2), want: "renew CN=ending"},
		"intermediate":              {members: issue(t, "m3", issue(t, "middle", ca, year, year/2), year, year/2), want: "pass"},
		"unused part of the chain":  {members: &padded, want: "pass"},
		"wrong CA":                  {members: issue(t, "m3", other, year, year/2), want: "block: The certificate of m3 is not trusted"},
		"wrong CA, valid https URL": {members: issue(t, "m3", other, year, year/2), operators: hourly, want: "is not trusted"},
		"own, wrong CA":             {members: issue(t, "m3", other, year, year/2), self: "m3", want: "warn: "},
		"https URL of another CA":   {members: good, operators: issue(t, "public", other, year, year/2), want: "pass"},
	} {
		addr := "http://127.0.0.1:1" // never dialed
		if c.operators != nil {
			addr = newTLSPort(t, c.operators, http.NotFoundHandler()).URL
		}
		client := newTLSPort(t, c.members, http.NotFoundHandler()).tunnel(t, trusting(ca, ending))
		if got := verdict(t, c.self, client, addr); !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	if got := verdict(t, "m1", plain.Client(), plain.URL); got != "not checked" {
		t.Errorf("without TLS: %s", got)
	}
	if got := verdict(t, "m1", nil, newTLSPort(t, expiring, http.NotFoundHandler()).URL); !strings.Contains(got, soon) {
		t.Errorf("without a client: %s", got)
	}
}

// Pooled connections and resumed sessions still show the certificate from before a renewal.
func TestCertificateAfterRenewal(t *testing.T) {
	ca, other := issue(t, "ca", nil, 10*year, year), issue(t, "other", nil, 10*year, year)
	for _, kind := range []string{"tunnel", "HTTP/1", "HTTP/2", "resumption"} {
		for want, signer := range map[string]*tls.Certificate{"pass": ca, "is not trusted": other} {
			if kind == "resumption" && signer == other {
				continue // the client does not verify a resumed session
			}
			const pooled = 4
			var arrived, done sync.WaitGroup
			arrived.Add(pooled)
			port := newTLSPort(t, issue(t, "m3", ca, year, time.Hour), http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/fill" {
					arrived.Done()
					arrived.Wait()
				}
			}))
			config := trusting(ca)
			client, addr := port.tunnel(t, config), "http://127.0.0.1:1"
			if kind != "tunnel" {
				client.Transport = &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: kind == "HTTP/2",
					MaxIdleConnsPerHost: pooled}
				addr = port.URL
			}
			if kind == "resumption" {
				config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
			}
			if res, err := client.Get(addr); err == nil { // otherwise HTTP/2 has spare handshakes in flight at the renewal
				res.Body.Close()
			}
			for range pooled {
				done.Go(func() {
					if res, err := client.Get(addr + "/fill"); err != nil {
						t.Error(err)
						arrived.Done()
					} else {
						res.Body.Close()
					}
				})
			}
			done.Wait()
			port.cert.Store(issue(t, "m3", signer, year, year/2))
			if got := verdict(t, "m1", client, addr); !strings.Contains(got, want) {
				t.Errorf("%s: %q, want %q", kind, got, want)
			}
		}
	}
}
