package raftcluster

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/mtls"
)

// loadCertificates reads the TLS files of c. It returns nil if c names none.
func loadCertificates(c *TransportConfig) (*tls.Config, error) {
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

	loaded, err := mtls.Load(certfile.Files{CA: c.CAFile, Cert: c.CertFile, Key: c.KeyFile})
	if err != nil {
		return nil, fmt.Errorf("raftcluster: %w", err)
	}
	return loaded, nil
}

// watchCertificates follows the TLS files of the members' port until raft shuts down, and returns their Source. It
// returns nil unless the port comes from ListenTLS, which has neither a logger nor raft's configuration.
func (c JoinConfig) watchCertificates() *certfile.Source {
	sharedPort, isShared := c.Members.(members)
	if !isShared {
		return nil
	}
	port, isSecure := sharedPort.s.StreamLayer.(secure)
	if !isSecure {
		return nil
	}

	rule := func(inUse, next *certfile.Set) error {
		servers := c.Raft.GetConfiguration().Configuration().Servers
		host := cmp.Or(port.config.ServerName, c.dialedHost(servers))
		return mtls.VerifyRenewal(inUse, next, host, len(servers) > 1)
	}
	mtls.WarnIfUntrusted(port.config, c.Logger.Warn)
	port.source.Watch(sharedPort.s.stopping, rule, c.Logger)
	return port.source
}

// dialedHost returns the host that other members dial to reach this one, or "" if it is not among servers. That need
// not be the advertised host: a member may have been added by name.
func (c JoinConfig) dialedHost(servers []raft.Server) string {
	var address raft.ServerAddress
	for _, server := range servers {
		if server.ID == c.Local {
			address = server.Address
		}
	}

	// Raft prefers the provider's answer, and falls back to the configuration.
	if c.addressProvider != nil {
		if provided, err := c.addressProvider.ServerAddr(c.Local); err == nil {
			address = provided
		}
	}

	host, _, _ := net.SplitHostPort(string(address)) // "" on error
	return host
}

// CertificateSource returns the certificates of this member, or nil if it does not know them. Applications do not call
// it.
func (m *Member) CertificateSource() *certfile.Source { return m.c.Certificates }
