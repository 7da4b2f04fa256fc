package peer_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// certified starts a loopback server whose certificate has the given validity period, and is trusted by the client.
func certified(t *testing.T, from, until time.Time) (*httptest.Server, *http.Client) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "m3"}, NotBefore: from, NotAfter: until,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	if c, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"member":"m2"}`) }))
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	srv.StartTLS()
	t.Cleanup(srv.Close)
	pool := x509.NewCertPool()
	pool.AddCert(c)
	return srv, &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
}

// The expiry of an expired certificate can still be read, and is reported as the reason why its member is unreachable.
func TestCertificateOfAMember(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)
	for name, end := range map[string]time.Time{"valid": now.Add(time.Hour), "expired": now.Add(-time.Hour)} {
		t.Run(name, func(t *testing.T) {
			srv, client := certified(t, end.Add(-24*time.Hour), end)
			p, m := peer.NewClient(client, ""), cluster.Member{ID: "m3", Addr: srv.URL}
			got, err := p.Certificate(t.Context(), m, 0)
			if err != nil || !got.Until.Equal(end) || got.Lifetime() != 24*time.Hour {
				t.Errorf("%+v, %v", got, err)
			}
			want := "m2 answers at " + strings.TrimPrefix(srv.URL, "https://") + ", which should be the address of m3"
			if end.Before(now) {
				want = "its certificate expired on " + end.Format("2006-01-02 15:04 UTC")
			}
			if _, err := p.Report(t.Context(), m); err == nil || p.LastFailure(m) != want {
				t.Errorf("%q, want %q (%v)", p.LastFailure(m), want, err)
			}
			srv.Close()
			if again, err := p.Certificate(t.Context(), m, time.Minute); err != nil || again != got {
				t.Errorf("a moment later %+v, %v", again, err)
			}
			if _, err := p.Certificate(t.Context(), m, 0); err == nil {
				t.Error("looks at a server that is gone")
			}
			if _, err := p.Report(t.Context(), m); err == nil || !strings.HasPrefix(p.LastFailure(m), "nothing listens at 127.0.0.1:") {
				t.Errorf("%q (%v)", p.LastFailure(m), err)
			}
		})
	}
	if c, err := peer.NewClient(nil, "").Certificate(t.Context(), cluster.Member{ID: "m1", Addr: "http://127.0.0.1:1"},
		0); err != nil || c != (peer.Certificate{}) {
		t.Errorf("without TLS %+v, %v", c, err)
	}
}

// The mapped form of 127.0.0.1 needs no IPv6 on the machine.
func TestCertificateAtAnIPv6Address(t *testing.T) {
	srv, client := certified(t, time.Now(), time.Now().Add(time.Hour))
	m := cluster.Member{ID: "m3", Addr: strings.Replace(srv.URL, "127.0.0.1", "[::ffff:7f00:1]", 1)}
	if got, err := peer.NewClient(client, "").Certificate(t.Context(), m, 0); err != nil || got.Until.IsZero() {
		t.Errorf("%+v, %v", got, err)
	}
}
