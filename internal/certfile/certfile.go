// Package certfile reads certificates and private keys from files. It accepts PEM, in any text encoding that an editor
// may have used, and DER, which Windows exports.
package certfile

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// Pair reads a certificate, followed by any intermediate certificates, and its private key.
func Pair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := readCertificates(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPrivateKey(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return tls.Certificate{}, &pairError{certFile: certFile, keyFile: keyFile, cause: err}
	}
	return pair, nil
}

// Pool reads a file of CA certificates.
func Pool(file string) (*x509.CertPool, error) {
	text, err := readCertificates(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, Invalidf("the certificate in %s is damaged", file)
	}
	return pool, nil
}

// readCertificates reads a PEM or DER file and returns it as PEM. It fails if the file contains no certificate.
func readCertificates(file string) ([]byte, error) {
	if secret.IsKey(file) {
		return nil, fmt.Errorf("the name of a certificate file is needed: %w", secret.ErrKey)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	// Convert DER to PEM.
	if list, err := x509.ParseCertificates(b); err == nil && len(list) > 0 {
		var text bytes.Buffer
		for _, c := range list {
			_ = pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}) // writing to a buffer cannot fail
		}
		return text.Bytes(), nil
	}

	text := normalizePEM(b)
	for _, block := range pemBlocks(text) {
		if block.Type == "CERTIFICATE" {
			return text, nil
		}
	}
	return nil, Invalidf("there is no certificate in %s%s", file, describeContent(text))
}

// pemBlocks returns all PEM blocks in text.
func pemBlocks(text []byte) []*pem.Block {
	var blocks []*pem.Block
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return blocks
		}
		blocks = append(blocks, block)
		text = rest
	}
}

// normalizePEM strips whitespace and quotes from each line of a PEM text, because pem.Decode accepts no indentation.
func normalizePEM(b []byte) []byte {
	var text bytes.Buffer
	for _, line := range plaintext.Lines(b) {
		text.WriteString(plaintext.Cell(line) + "\n")
	}
	return text.Bytes()
}

// readPrivateKey reads a PEM or DER file and returns it as PEM. It fails if the file contains no private key, or an
// encrypted one.
func readPrivateKey(file string) ([]byte, error) {
	if err := secret.CheckFile(file); err != nil {
		return nil, fmt.Errorf("read the private key: %w", err)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if isDERKey(b) {
		return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: b}), nil
	}

	text := normalizePEM(b)
	for _, block := range pemBlocks(text) {
		encrypted := block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != ""
		if encrypted {
			message := fmt.Sprintf("the private key in %s has a password, which a server cannot prompt for; "+
				"to remove it:  openssl pkey -in %[1]s -out plain.pem", file)
			return nil, &explainedError{message: message, sentinel: errors.ErrUnsupported}
		}
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			return text, nil
		}
	}
	return nil, Invalidf("there is no private key in %s%s", file, describeContent(text))
}

// isDERKey reports whether b is a private key in DER.
func isDERKey(b []byte) bool {
	if key, err := x509.ParsePKCS8PrivateKey(b); err == nil {
		switch key.(type) {
		case *rsa.PrivateKey, *ecdsa.PrivateKey, ed25519.PrivateKey:
			return true
		}
	}
	if _, err := x509.ParsePKCS1PrivateKey(b); err == nil {
		return true
	}
	_, err := x509.ParseECPrivateKey(b)
	return err == nil
}

// describeContent describes the content b of a file that lacks the expected certificate or key. The result is a clause
// to append to the error message, or "" if the content is not recognized.
func describeContent(b []byte) string {
	if len(bytes.TrimSpace(b)) == 0 {
		return ", which is empty"
	}
	if block, _ := pem.Decode(b); block != nil {
		return ", but a " + block.Type
	}
	// PKCS #12 is an ASN.1 sequence that starts with version 3, followed by the content type.
	if len(b) > 16 && b[0] == 0x30 && bytes.Contains(b[:16], []byte{2, 1, 3, 0x30}) {
		return ", but both in one file (PKCS #12, .pfx); split them with openssl pkcs12 -nodes"
	}
	if fault := plaintext.Fault(b); fault != "" {
		return ", which " + fault
	}
	return ""
}
