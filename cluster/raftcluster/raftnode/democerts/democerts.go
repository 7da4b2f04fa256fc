// Package democerts creates member certificates for demos and tests. It generates all private keys on the CA's machine,
// and does not protect them. A production cluster should get its certificates from its own CA, with the same
// [raftnode.MemberURI] in them.
package democerts

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/internal/localca"
)

// An Authority is a throwaway certificate authority for the members of a demo cluster.
type Authority struct {
	// Addresses lists IP addresses to include in new certificates, in addition to 127.0.0.1 and ::1.
	Addresses []net.IP

	ca *localca.Authority
}

// New creates a certificate authority with a new key.
func New() (*Authority, error) {
	ca, err := localca.New()
	if err != nil {
		return nil, fmt.Errorf("democerts: %w", err)
	}
	return &Authority{ca: ca}, nil
}

// Member issues a certificate for the member id, and returns it with its private key, both as PEM.
func (a *Authority) Member(id raft.ServerID) (cert, key []byte, err error) {
	if cert, key, err = a.ca.Issue(string(id), []*url.URL{raftnode.MemberURI(id)}, a.Addresses); err != nil {
		return nil, nil, fmt.Errorf("democerts: member %s: %w", id, err)
	}
	return cert, key, nil
}

// PEM returns the authority's own certificate.
func (a *Authority) PEM() []byte { return a.ca.PEM() }

// TLS issues a certificate for the member id, and returns a configuration for [raftnode.Config.TLS] that uses it and
// trusts a.
func (a *Authority) TLS(id raft.ServerID) (*tls.Config, error) {
	cert, key, err := a.Member(id)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("democerts: member %s: %w", id, err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(a.PEM())
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: pool}, nil
}

// The names under which [Authority.Write] stores the CA's certificate, the member's certificate and its private key.
// Pass these files to [raftnode.LoadTLS].
const (
	CAFile   = "ca.pem"
	CertFile = "member.pem"
	KeyFile  = "member.key"
)

// Write makes a certificate for the member id and writes it into dir, with its
// key and the authority's certificate.
func (a *Authority) Write(dir string, id raft.ServerID) error {
	cert, key, err := a.Member(id)
	if err != nil {
		return err
	}
	for name, text := range map[string][]byte{CAFile: a.PEM(), CertFile: cert, KeyFile: key} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			return fmt.Errorf("democerts: member %s: %w", id, err)
		}
	}
	return nil
}
