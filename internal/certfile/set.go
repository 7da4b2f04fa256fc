package certfile

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Files names the PEM or DER files of a TLS server.
type Files struct {
	CA   string // the CAs that sign the members of its cluster; "" if it serves only clients
	Cert string // its certificate, followed by any intermediate certificates
	Key  string // its private key
}

// A Set is the content of Files at one moment. It does not change.
type Set struct {
	Files Files // absolute, because the server may change its working directory
	Pair  tls.Certificate
	Chain []*x509.Certificate // of Pair; never empty
	CAs   *x509.CertPool      // nil without Files.CA

	cutOff bool // Files.Cert has a certificate that is incomplete or damaged, and so is not in Chain
	expiry Expiry
}

// Load reads the files. It does not verify the certificate, because a rollback needs the server to start regardless.
func (f Files) Load() (*Set, error) {
	// Read the names as they were given, so that a key that was pasted in place of a name is recognized.
	pair, certPEM, err := readPair(f.Cert, f.Key)
	if err != nil {
		return nil, err
	}
	set := &Set{Pair: pair, Chain: chainOf(pair)}
	set.Files.Cert = absolute(f.Cert)
	set.Files.Key = absolute(f.Key)
	set.cutOff = bytes.Count(certPEM, []byte("-----BEGIN CERTIFICATE-----")) > len(set.Chain)

	if f.CA != "" {
		if set.CAs, err = Pool(f.CA); err != nil {
			return nil, err
		}
		set.Files.CA = absolute(f.CA)
	}
	set.expiry = Expiry{}.With(longestLasting(set.Chain, set.CAs)...)
	return set, nil
}

// chainOf returns the certificates of pair, up to the first that cannot be parsed.
func chainOf(pair tls.Certificate) (chain []*x509.Certificate) {
	for _, der := range pair.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			break
		}
		chain = append(chain, cert)
	}
	return chain
}

// absolute returns the absolute form of path, or path itself if that cannot be determined. It keeps symbolic links,
// because a renewal may redirect them.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

func (f Files) paths() []string {
	if f.CA == "" {
		return []string{f.Cert, f.Key}
	}
	return []string{f.CA, f.Cert, f.Key}
}

// includeStream reports whether one of the files is a pipe or device, which can be read only once.
func (f Files) includeStream() bool {
	return slices.ContainsFunc(f.paths(), func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && !info.Mode().IsRegular()
	})
}

// fingerprint identifies the present content of the files. Their times would not do, because copies may preserve them.
func (f Files) fingerprint() string {
	hash := sha256.New()
	for _, path := range f.paths() {
		content, err := os.ReadFile(path)
		fmt.Fprintln(hash, len(content), err)
		hash.Write(content)
	}
	return string(hash.Sum(nil))
}

// Config returns a configuration with the content of s. [SourceOf] finds the files in it, and in its clones.
func (s *Set) Config() *tls.Config {
	config := &tls.Config{Certificates: []tls.Certificate{s.Pair}, ClientSessionCache: origin{s}}
	if s.CAs != nil {
		config.RootCAs = s.CAs.Clone() // the application may add to it
	}
	return config
}

// An origin ties a tls.Config to its files. It takes the place of the session cache, which members do not use.
type origin struct{ set *Set }

func (origin) Get(string) (*tls.ClientSessionState, bool) { return nil, false }
func (origin) Put(string, *tls.ClientSessionState)        {}

// originOf returns the Set whose Config is c. It returns nil if there is none, or if the application has replaced the
// certificate or the CAs in c.
func originOf(c *tls.Config) *Set {
	from, known := c.ClientSessionCache.(origin)
	if !known || len(c.Certificates) != 1 || c.GetCertificate != nil {
		return nil
	}
	if !samePair(c.Certificates[0], from.set.Pair) || !c.RootCAs.Equal(from.set.CAs) {
		return nil
	}
	return from.set
}

// samePair reports whether a and b have the same certificates, and so the same key.
func samePair(a, b tls.Certificate) bool {
	return slices.EqualFunc(a.Certificate, b.Certificate, slices.Equal)
}
