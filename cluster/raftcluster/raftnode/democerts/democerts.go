// Package democerts makes certificates of members for demos and tests. Keys are
// made where the authority is and lie about unprotected: a cluster that matters
// gets its certificates from an authority of its own, with the same URI in them
// (raftnode.MemberURI).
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

// An Authority signs the certificates of one demo's members.
type Authority struct {
	// Addresses are others of this machine that members listen on, besides 127.0.0.1
	// and ::1. They are named by the certificates that are made from now on.
	Addresses []net.IP

	ca *localca.Authority
}

// New makes an authority.
func New() (*Authority, error) {
	ca, err := localca.New()
	if err != nil {
		return nil, fmt.Errorf("democerts: %w", err)
	}
	return &Authority{ca: ca}, nil
}

// Member makes a certificate that names the member id, and its key, as PEM.
func (a *Authority) Member(id raft.ServerID) (cert, key []byte, err error) {
	if cert, key, err = a.ca.Issue(string(id), []*url.URL{raftnode.MemberURI(id)}, a.Addresses); err != nil {
		return nil, nil, fmt.Errorf("democerts: member %s: %w", id, err)
	}
	return cert, key, nil
}

// PEM returns the authority's own certificate.
func (a *Authority) PEM() []byte { return a.ca.PEM() }

// TLS makes a certificate for the member id and returns it as raftnode.Config.TLS
// takes it.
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

// Names of the files that Write writes; raftnode.LoadTLS reads them.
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
