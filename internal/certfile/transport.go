package certfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"sync"
)

// A Transport sends requests with the settings of Base, and trusts the CA certificates in File. It rereads File for
// each request, so that a long-running client survives a certificate renewal. If File becomes unreadable, the
// certificates that were read last stay in use.
type Transport struct {
	Base *http.Transport // cloned, never modified
	File string

	// ExtraCAs holds additional trusted CAs. It may be nil.
	ExtraCAs *x509.CertPool

	// Optional allows File to be missing. The system's CAs are trusted until it exists.
	Optional bool

	mu        sync.Mutex
	loadedPEM []byte // the content of File from which the current transport was built
	current   *http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	current, err := t.reload()
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	return current.RoundTrip(r)
}

// CloseIdleConnections is called by http.Client.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current != nil {
		t.current.CloseIdleConnections()
	}
}

// reload returns a transport that trusts the CAs in File. It builds a new one if the file has changed.
func (t *Transport) reload() (*http.Transport, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.current == nil {
		return t.loadFirst()
	}

	text, err := os.ReadFile(t.File)
	if err != nil || bytes.Equal(text, t.loadedPEM) {
		return t.current, nil // the file is unreadable, or unchanged
	}
	pool, err := t.loadPool()
	if err != nil {
		return t.current, nil // the file is probably being rewritten
	}
	return t.replaceCurrent(pool, text), nil
}

// loadFirst builds the first transport. There is no earlier one to fall back on, so it fails if File cannot be loaded,
// unless File is optional and missing. The caller holds t.mu.
func (t *Transport) loadFirst() (*http.Transport, error) {
	text, err := os.ReadFile(t.File)
	if t.Optional && errors.Is(err, fs.ErrNotExist) {
		return t.replaceCurrent(nil, text), nil // a nil pool means the system's CAs
	}

	pool, err := t.loadPool()
	if err != nil {
		return nil, err
	}
	return t.replaceCurrent(pool, text), nil
}

// replaceCurrent makes a transport that trusts pool the current one, and returns it. text is the content of File that
// pool stands for. The caller holds t.mu.
func (t *Transport) replaceCurrent(pool *x509.CertPool, text []byte) *http.Transport {
	fresh := t.Base.Clone()
	if fresh.TLSClientConfig == nil {
		fresh.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	fresh.TLSClientConfig.RootCAs = pool
	fresh.TLSClientConfig.NextProtos = nil // Clone lists HTTP/2 here even if the clone will not use it

	if t.current != nil {
		t.current.CloseIdleConnections()
	}
	t.current = fresh
	t.loadedPEM = text
	return fresh
}

// loadPool returns a pool with the CAs in File and ExtraCAs.
func (t *Transport) loadPool() (*x509.CertPool, error) {
	certs, err := readCertificates(t.File)
	if err != nil {
		return nil, err
	}

	pool := x509.NewCertPool()
	if t.ExtraCAs != nil {
		pool = t.ExtraCAs.Clone()
	}
	if !pool.AppendCertsFromPEM(certs) {
		return nil, Invalidf("the certificate in %s is damaged", t.File)
	}
	return pool, nil
}

// Underlying returns the http.Transport that underlies t, or nil if t has an unknown type. A nil t means
// http.DefaultTransport.
func Underlying(t http.RoundTripper) *http.Transport {
	switch t := t.(type) {
	case nil:
		plain, _ := http.DefaultTransport.(*http.Transport)
		return plain
	case *http.Transport:
		return t
	case *Transport:
		return t.Base
	}
	return nil
}
