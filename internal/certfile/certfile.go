// Package certfile reads certificates and private keys from files. It accepts PEM, as any editor saves it, and DER,
// which Windows exports.
//
// Every port of a server gets its certificate from a [Source], which follows the renewal of the files.
package certfile

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// Pair reads a certificate, followed by any intermediate certificates, and its private key.
func Pair(certFile, keyFile string) (tls.Certificate, error) {
	pair, _, err := readPair(certFile, keyFile)
	return pair, err
}

// readPair implements Pair, and also returns the content of certFile as PEM.
func readPair(certFile, keyFile string) (pair tls.Certificate, certPEM []byte, err error) {
	certPEM, err = readCertificates(certFile)
	if err != nil {
		return pair, nil, err
	}
	key, err := readPrivateKey(keyFile)
	if err != nil {
		return pair, nil, err
	}
	pair, err = tls.X509KeyPair(certPEM, key)
	if err != nil {
		return pair, nil, &pairError{certFile: certFile, keyFile: keyFile, cause: err}
	}
	return pair, certPEM, nil
}

// Pool reads a file of CA certificates.
func Pool(file string) (*x509.CertPool, error) {
	text, err := readCertificates(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, Invalidf("there is no certificate in %s, which must be PEM or DER", file)
	}
	return pool, nil
}

// readCertificates reads a PEM or DER file and returns it as PEM.
func readCertificates(file string) ([]byte, error) {
	if secret.IsKey(file) {
		return nil, fmt.Errorf("the name of a certificate file is needed: %w", secret.ErrKey)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	inDER, err := x509.ParseCertificates(b)
	if err != nil {
		return plaintext.Trimmed(b), nil
	}
	var text []byte
	for _, c := range inDER {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text, nil
}

// readPrivateKey reads a PEM or DER file and returns it as PEM.
func readPrivateKey(file string) ([]byte, error) {
	if err := secret.CheckFile(file); err != nil {
		return nil, fmt.Errorf("read the private key: %w", err)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	text := plaintext.Trimmed(b)
	if block, _ := pem.Decode(text); block != nil {
		return text, nil
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: b}), nil
}
