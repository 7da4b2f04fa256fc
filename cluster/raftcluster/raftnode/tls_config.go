package raftnode

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// ALPN names of the protocols on the port. An incompatible change to a protocol requires a new name.
const (
	protoRaft = "leaderlast-raft/1"
	protoCall = "leaderlast-call/1"
	protoPeer = "leaderlast-peer/1"
)

// identity builds the TLS configurations for accepting and dialling. Chains are verified only against the members' CA,
// and peers are identified by member ID rather than host name.
type identity struct {
	base   *tls.Config // its RootCAs are the members' CA
	source *certfile.Source
	app    *tls.Config // the application's configuration, whose checks run after ours
	// member returns nil if id is a member. It is asked in every handshake.
	member func(id raft.ServerID) error
}

// newIdentity validates that c has a CA and that its certificates identify the member local, and derives the base TLS
// configuration from c. checkMember is called in handshakes, and returns nil if the peer is a member.
func newIdentity(local raft.ServerID, c *tls.Config, checkMember func(raft.ServerID) error) (*identity, error) {
	roots := c.RootCAs
	if roots == nil {
		roots = c.ClientCAs
	}
	if roots == nil {
		return nil, errors.New("Config.TLS has no RootCAs: the CA of the members' certificates is required")
	}

	for _, pair := range c.Certificates {
		if err := checkIdentifies(pair, local); err != nil {
			return nil, err
		}
	}

	base := c.Clone()
	base.RootCAs = roots
	base.MinVersion = tls.VersionTLS13
	base.MaxVersion = 0
	base.GetConfigForClient = nil
	base.VerifyPeerCertificate = nil // runAppChecks calls it with the verified chains, on both sides
	// Connections are long-lived, so session resumption saves little, and it would skip the exchange of certificates.
	base.SessionTicketsDisabled = true
	base.ClientSessionCache = nil

	app := c.Clone()
	return &identity{base: base, source: certfile.SourceOf(app), app: app, member: checkMember}, nil
}

// checkIdentifies returns an error unless pair is the certificate of the member local.
func checkIdentifies(pair tls.Certificate, local raft.ServerID) error {
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		return fmt.Errorf("Config.TLS: %w", err)
	}
	id, err := CertificateID(leaf)
	if err != nil {
		return err
	}
	if id != local {
		return fmt.Errorf("Config.TLS: the certificate is that of member %q, not of %q", id, local)
	}
	return nil
}

// current returns a copy of the base configuration, with the certificate and CAs that are now in use.
func (i *identity) current() *tls.Config { return i.source.Apply(i.base).Clone() }

// server returns the TLS configuration for an incoming connection, which admits only members.
func (i *identity) server(protocols []string) *tls.Config {
	c := i.current()
	c.ClientAuth = tls.RequireAndVerifyClientCert
	c.ClientCAs = c.RootCAs
	c.NextProtos = protocols
	c.VerifyConnection = func(s tls.ConnectionState) error {
		id, err := CertificateID(s.PeerCertificates[0])
		if err != nil {
			return fmt.Errorf("%w: %w", errNotMember, err)
		}
		if s.NegotiatedProtocol == "" {
			return fmt.Errorf("%w: the peer that identifies as %q did not select a protocol by ALPN", errNotMember, id)
		}
		if err := i.member(id); err != nil {
			return err
		}
		return i.runAppChecks(s)
	}
	return c
}

// runAppChecks calls the application's VerifyPeerCertificate and VerifyConnection, which may check for revocation.
// Sessions are never resumed, so they see every connection.
func (i *identity) runAppChecks(s tls.ConnectionState) error {
	var err error
	if check := i.app.VerifyPeerCertificate; check != nil {
		raw := make([][]byte, len(s.PeerCertificates))
		for n, cert := range s.PeerCertificates {
			raw[n] = cert.Raw
		}
		err = check(raw, s.VerifiedChains)
	}
	if check := i.app.VerifyConnection; check != nil && err == nil {
		err = check(s)
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return nil
}

// client returns the TLS configuration for dialling. The peer must be one of the members in want. The handshake
// stores the peer's verified chains in chains.
func (i *identity) client(protocol string, want []raft.ServerID, chains *[][]*x509.Certificate) *tls.Config {
	config := i.current()
	config.NextProtos = []string{protocol}
	config.InsecureSkipVerify = true // skips the host name check; the chain is verified below
	config.VerifyConnection = func(state tls.ConnectionState) error {
		verified, err := verifyServerChain(state.PeerCertificates, config)
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}

		// The member ID takes the place of the host name.
		id, err := CertificateID(state.PeerCertificates[0])
		if err != nil {
			return fmt.Errorf("%w: %w", errNotMember, err)
		}
		if !slices.Contains(want, id) {
			return fmt.Errorf("certificate names %q, which is %w that was dialled: want one of %q", id, errNotMember, want)
		}
		if state.NegotiatedProtocol != protocol {
			return fmt.Errorf("member %q does not speak %s", id, protocol)
		}

		*chains = verified
		state.VerifiedChains = verified
		return i.runAppChecks(state)
	}
	return config
}

// verifyServerChain verifies the certificates that a server has sent against the members' CA in config.
func verifyServerChain(certs []*x509.Certificate, config *tls.Config) ([][]*x509.Certificate, error) {
	opts := x509.VerifyOptions{
		Roots:         config.RootCAs,
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if config.Time != nil {
		opts.CurrentTime = config.Time()
	}
	for _, cert := range certs[1:] {
		opts.Intermediates.AddCert(cert)
	}
	return certs[0].Verify(opts)
}
