package raftcluster

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/internal/mtls"
)

// certificates are the TLS files of a Transport.
type certificates struct {
	files   mtls.Files  // absolute, because the server may change its working directory
	running *tls.Config // their content when this process started
}

// loadCertificates reads the TLS files of c. It returns nil if c names none.
func loadCertificates(c *TransportConfig) (*certificates, error) {
	var missing []string
	if c.CAFile == "" {
		missing = append(missing, "CA file")
	}
	if c.CertFile == "" {
		missing = append(missing, "certificate file")
	}
	if c.KeyFile == "" {
		missing = append(missing, "key file")
	}
	if len(missing) == 3 {
		return nil, nil
	}
	if len(missing) > 0 {
		return nil, mtls.Invalidf("raftcluster: TLS between members has no %s: "+
			"name all three of CA, certificate and key, or none for plain TCP", strings.Join(missing, " and no "))
	}

	// Load the names as they were given, so that a key that was pasted in place of a name is recognized.
	running, err := mtls.Files{CA: c.CAFile, Cert: c.CertFile, Key: c.KeyFile}.Load()
	if err != nil {
		return nil, fmt.Errorf("raftcluster: %w", err)
	}
	files := mtls.Files{CA: absolute(c.CAFile), Cert: absolute(c.CertFile), Key: absolute(c.KeyFile)}
	return &certificates{files: files, running: running}, nil
}

// absolute returns the absolute form of path, or path itself if that cannot be determined.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// check rereads the files, and returns an error unless a member that is dialed at host could restart with them. If the
// member would start, but be cut off, the error wraps mtls.ErrRejected.
func (c *certificates) check(host string, hasPeers bool) error {
	next, err := c.files.Load()
	if err != nil {
		return err
	}
	if !hasPeers { // nobody dials this member, or knows its present CA
		return c.files.Verify(next, "")
	}

	if err := c.files.Verify(next, host); err != nil {
		return err
	}
	return c.files.VerifyChange(c.running, next)
}
