// Package certtest issues certificates for tests, and tests hooks that verify their files.
package certtest

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"testing"
)

// NeedsBothUsages checks that verify refuses a certificate that is only for servers or only for clients, and accepts
// one that is for both or unrestricted. It replaces certFile and caFile with self-signed copies of the certificate.
func NeedsBothUsages(t *testing.T, caFile, certFile, keyFile string, verify func() error) {
	t.Helper()
	own, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	const server, client = x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	for _, usages := range [][]x509.ExtKeyUsage{{server}, {client}, nil, {server, client}} {
		own.Leaf.ExtKeyUsage = usages
		der, err := x509.CreateCertificate(rand.Reader, own.Leaf, own.Leaf, own.Leaf.PublicKey, own.PrivateKey)
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		err = errors.Join(err, os.WriteFile(certFile, text, 0o600), os.WriteFile(caFile, text, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		err = verify()
		var invalid x509.CertificateInvalidError
		refused := errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage
		usable := len(usages) != 1
		if usable && err != nil || !usable && !refused {
			t.Errorf("a certificate for %v: %v", usages, err)
		}
	}
}
