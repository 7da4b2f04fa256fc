package httpserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// serveFiles serves srv with the certificate in files until the test ends. It returns a function that shows the
// certificate that a client gets who asks for serverName.
func serveFiles(t *testing.T, s *Server, srv *http.Server, files certfile.Files) func(serverName string) *x509.Certificate {
	l, err := s.Sockets.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.ServeTLS(t.Context(), srv, l, files.Cert, files.Key) }()
	t.Cleanup(func() { <-ended })
	get(t, "https://"+l.Addr().String())

	return func(serverName string) *x509.Certificate {
		conn, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{InsecureSkipVerify: true, ServerName: serverName})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0]
	}
}

func TestServeTLSFollowsItsFiles(t *testing.T) {
	tiertest.Slow(t)
	ca := certtest.NewAuthority(t, time.Hour)
	files := certtest.FilesIn(t.TempDir())
	ca.Issue(files, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(10 * time.Minute) })
	s := config(t)
	presented := serveFiles(t, s, &http.Server{Handler: appHandler}, files)
	if _, out := command(t, s, "status"); !strings.Contains(out, "needs a new certificate") {
		t.Errorf("status does not show that the renewal is overdue:\n%s", out)
	}

	renewed := ca.Issue(files, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(24 * time.Hour) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !presented("").Equal(renewed) {
		if err := wait.For(ctx, 50*time.Millisecond); err != nil {
			t.Fatal("the renewed certificate is not used")
		}
	}
	if got := s.Snapshot().CertificateExpiry; !got.Equal(renewed.NotAfter) {
		t.Errorf("the snapshot has the expiry %v, want %v", got, renewed.NotAfter)
	}

	ca.Issue(files, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	for _, line := range []string{"restart --yes", "drain --yes --allow-outage"} {
		code, out := command(t, s, strings.Fields(line)...)
		if code != upgradecmd.CodeRefused || !strings.Contains(out, "expired") {
			t.Errorf("%s: exit code %d:\n%s", line, code, out)
		}
	}
	if _, out := command(t, s, "status"); !strings.Contains(out, "TLS files") {
		t.Errorf("status does not show the files:\n%s", out)
	}
	if !presented("").Equal(renewed) {
		t.Error("the expired certificate is used")
	}
}

func TestServeTLSAsksTheApplicationFirst(t *testing.T) {
	ca := certtest.NewAuthority(t, time.Hour)
	files := certtest.FilesIn(t.TempDir())
	own := ca.Issue(files)
	ownPair, err := certfile.Pair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	byName := func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if hello.ServerName == "unknown.example" {
			return nil, nil
		}
		return &ownPair, nil
	}

	inFiles := ca.Issue(files)
	srv := &http.Server{Handler: appHandler, TLSConfig: &tls.Config{GetCertificate: byName}}
	presented := serveFiles(t, config(t), srv, files)
	for name, want := range map[string]*x509.Certificate{"own.example": own, "unknown.example": inFiles, "": inFiles} {
		if !presented(name).Equal(want) {
			t.Errorf("%q gets the wrong certificate", name)
		}
	}
}
