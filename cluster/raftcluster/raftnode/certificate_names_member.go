package raftnode

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/mtls"
)

// memberScheme and memberPrefix make the name of a member in its certificate.
const (
	memberScheme = "leaderlast"
	memberPrefix = "member:"
)

// MemberURI returns the URI that names the member id in its certificate, as a
// subject alternative name: leaderlast:member:<id>, the id path-escaped.
func MemberURI(id raft.ServerID) *url.URL {
	return &url.URL{Scheme: memberScheme, Opaque: memberPrefix + url.PathEscape(string(id))}
}

// CertificateID returns the member that cert names. The certificate must have exactly one
// MemberURI. Common names and DNS names are ignored, because certificates of web servers
// and clients have them too, perhaps from the same authority.
func CertificateID(cert *x509.Certificate) (raft.ServerID, error) {
	var id string
	for _, u := range cert.URIs {
		escaped, ok := strings.CutPrefix(u.Opaque, memberPrefix)
		if u.Scheme != memberScheme || !ok {
			continue
		}
		name, err := url.PathUnescape(escaped)
		if err != nil || name == "" || id != "" {
			return "", fmt.Errorf("raftnode: certificate of %q: names no member, or more than one, in %v: %w", cert.Subject, cert.URIs, fs.ErrInvalid)
		}
		id = name
	}
	if id == "" {
		return "", fmt.Errorf("raftnode: certificate of %q: no member's name: want the URI %s:%s<id> as subject alternative name: %w", cert.Subject, memberScheme, memberPrefix, fs.ErrInvalid)
	}
	return raft.ServerID(id), nil
}

// LoadTLS returns a configuration for [Config.TLS] from three PEM or DER files: the certificate of the members' CA,
// this member's certificate, and its private key.
//
// Renewed files take effect within seconds, also if you pass the result to raftcluster.ListenTLS or a Server's
// ServePeers. Files that are half replaced or invalid are not used, and refuse upgrades, restarts and drains. None of
// this holds if you change the certificate or RootCAs in the result, which itself keeps the content that it has now.
func LoadTLS(ca, cert, key string) (*tls.Config, error) {
	config, err := mtls.Load(certfile.Files{CA: ca, Cert: cert, Key: key})
	if err != nil {
		return nil, fmt.Errorf("raftnode: %w", err)
	}
	return config, nil
}

// errNotMember is wrapped by the error for a certificate from the right CA that identifies no member, or not the member
// that was dialled.
var errNotMember = errors.New("not a member")

// authorise returns nil if id is a member of the cluster as this node knows it, or is listed in Config.Trust.
func (n *Node) authorise(id raft.ServerID) error {
	servers := n.servers()
	isMember := slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
	if isMember || slices.Contains(n.c.Trust, id) {
		return nil
	}
	names := make([]string, len(servers))
	for i, s := range servers {
		names[i] = string(s.ID)
	}
	return fmt.Errorf("certificate names %q, which is %w here; members are %q", id, errNotMember, names)
}

// servers returns the members of raft's latest configuration, or Config.Bootstrap until there is one.
func (n *Node) servers() []raft.Server {
	if f := n.raft.GetConfiguration(); f.Error() == nil {
		if servers := f.Configuration().Servers; len(servers) > 0 {
			return servers
		}
	}
	return n.c.Bootstrap
}

func (n *Node) server(id raft.ServerID) (raft.Server, bool) {
	for _, s := range n.servers() {
		if s.ID == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// membersAt returns the IDs of the members that have the address addr.
func (n *Node) membersAt(addr raft.ServerAddress) []raft.ServerID {
	var ids []raft.ServerID
	for _, s := range n.servers() {
		if s.Address == addr {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
