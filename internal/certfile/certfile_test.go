package certfile_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
)

// made returns a certificate and its key in DER.
func made(t *testing.T) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true}
	if cert, err = x509.CreateCertificate(rand.Reader, c, c, private.Public(), private); err != nil {
		t.Fatal(err)
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func inPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Certificates and keys are the same however they were saved or exported.
func TestAsSaved(t *testing.T) {
	cert, key := made(t)
	certs, keys := texttest.Saved(t, inPEM("CERTIFICATE", cert)), texttest.Saved(t, inPEM("PRIVATE KEY", key))
	for _, form := range []string{"indented", "a comment line", "a fence of Markdown"} {
		certs[form], keys[form] = texttest.Damaged(inPEM("CERTIFICATE", cert))[form], texttest.Damaged(inPEM("PRIVATE KEY", key))[form]
	}
	certs["DER"], keys["DER"] = string(cert), string(key)
	certs["openssl pkcs12"] = "Bag Attributes\n    friendlyName: m1\n" + inPEM("CERTIFICATE", cert)
	keys["openssl pkcs12"] = "Bag Attributes\n    friendlyName: m1\n" + inPEM("PRIVATE KEY", key)
	for name := range certs {
		pair, err := certfile.Pair(write(t, certs[name]), write(t, keys[name]))
		if err != nil || !bytes.Equal(pair.Certificate[0], cert) {
			t.Errorf("%s: %v", name, err)
		}
		pool, err := certfile.Pool(write(t, certs[name]))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: pool}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The error for an unusable file names the file, and shows nothing of a key.
func TestRefused(t *testing.T) {
	cert, key := made(t)
	good, goodKey := write(t, inPEM("CERTIFICATE", cert)), write(t, inPEM("PRIVATE KEY", key))
	_, other := made(t)
	flattened := texttest.Flattened(inPEM("PRIVATE KEY", key))["spaces"]
	for name, c := range map[string]struct{ cert, key, message string }{
		"the files are swapped": {goodKey, good, "may have been switched"},
		"another key":           {good, write(t, inPEM("PRIVATE KEY", other)), "does not match"},
		"a damaged key":         {good, write(t, inPEM("PRIVATE KEY", key[1:])), "failed to parse private key"},
		"a key on one line":     {good, write(t, flattened), "failed to parse private key"},
		"an empty key":          {good, write(t, ""), "failed to parse private key"},
		"a web page":            {write(t, "<html>"), goodKey, "failed to find any PEM data"},
	} {
		_, err := certfile.Pair(c.cert, c.key)
		want := c.cert + " with the key " + c.key + ": tls: "
		if !errors.Is(err, fs.ErrInvalid) || !strings.HasPrefix(err.Error(), want) {
			t.Fatalf("%s: %v", name, err)
		}
		if !strings.Contains(err.Error(), c.message) || strings.Contains(err.Error(), strings.Fields(flattened)[3]) {
			t.Errorf("%s: want a word of %q, have %v", name, c.message, err)
		}
	}

	if _, err := certfile.Pool(goodKey); !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), goodKey) {
		t.Errorf("a key in place of the CA: %v", err)
	}
}
