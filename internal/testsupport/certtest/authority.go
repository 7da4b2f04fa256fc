package certtest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// An Authority issues certificates with any property that a test asks for.
type Authority struct {
	t    *testing.T
	key  ed25519.PrivateKey
	cert *x509.Certificate
}

// NewAuthority returns a CA that is valid for lifetime.
func NewAuthority(t *testing.T, lifetime time.Duration) *Authority {
	a := &Authority{t: t}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: rand.Text()}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(lifetime), KeyUsage: x509.KeyUsageCertSign,
	}
	public, key, err := ed25519.GenerateKey(nil)
	a.must(err)
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	a.must(err)

	a.key = key
	a.cert, err = x509.ParseCertificate(der)
	a.must(err)
	return a
}

// PEM returns the certificate of a.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})
}

// FilesIn returns the names of three TLS files in dir.
func FilesIn(dir string) certfile.Files {
	return certfile.Files{
		CA:   filepath.Join(dir, "ca.pem"),
		Cert: filepath.Join(dir, "cert.pem"),
		Key:  filepath.Join(dir, "key.pem"),
	}
}

// Issue writes a new certificate and key to files, and returns the certificate. It creates files.CA if that is named
// and missing. Without changes, the certificate is valid for another hour, for any usage, and for 127.0.0.1.
func (a *Authority) Issue(files certfile.Files, changes ...func(*x509.Certificate)) *x509.Certificate {
	a.t.Helper()
	template := &x509.Certificate{
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	for _, change := range changes {
		change(template)
	}

	public, key, err := ed25519.GenerateKey(nil)
	a.must(err)
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, public, a.key)
	a.must(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	a.must(err)

	a.must(os.WriteFile(files.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	a.must(os.WriteFile(files.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600))
	if _, err := os.Stat(files.CA); files.CA != "" && err != nil {
		a.must(os.WriteFile(files.CA, a.PEM(), 0o600))
	}

	cert, err := x509.ParseCertificate(der)
	a.must(err)
	return cert
}

func (a *Authority) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}
