// Package mtls configures mutual TLS between the members of a cluster.
package mtls

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// Invalidf returns an error about the TLS settings of a member. It wraps fs.ErrInvalid, without repeating its text.
func Invalidf(format string, args ...any) error { return certfile.Invalidf(format, args...) }

// Config returns a copy of c that admits only clients with a certificate from c.ClientCAs or, without ClientCAs, from
// c.RootCAs. The copy also serves for dialing. The error wraps fs.ErrInvalid if RootCAs or the certificate is missing.
func Config(c *tls.Config) (*tls.Config, error) {
	switch {
	case c == nil || c.RootCAs == nil: // Go would fall back to the system's CAs, which also sign for non-members
		return nil, Invalidf("set RootCAs to the CA of the members")
	case len(c.Certificates) == 0 && (c.GetCertificate == nil || c.GetClientCertificate == nil):
		return nil, Invalidf("set Certificates to this member's certificate, " +
			"or both GetCertificate and GetClientCertificate")
	}

	members := cmp.Or(c.ClientCAs, c.RootCAs)
	// enforce returns a copy of config that requires a member's certificate. nil stays nil.
	enforce := func(config *tls.Config) *tls.Config {
		if config == nil {
			return nil
		}
		config = config.Clone()
		config.ClientAuth = tls.RequireAndVerifyClientCert
		config.ClientCAs = cmp.Or(config.ClientCAs, members)
		return config
	}

	c = enforce(c)
	// A resumed session would hide a renewed certificate from the check of its expiry.
	c.ClientSessionCache = nil

	// A configuration from GetConfigForClient replaces all of c, so it must require a certificate too.
	if get := c.GetConfigForClient; get != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := get(hello)
			return enforce(chosen), err
		}
	}
	return c, nil
}

// Load reads the files of a member. It does not verify the certificate, because a rollback needs the server to start
// regardless. [certfile.SourceOf] finds the files in the result.
func Load(files certfile.Files) (*tls.Config, error) {
	if files.CA == "" {
		return nil, Invalidf("the name of the members' CA file is empty")
	}
	set, err := files.Load()
	if err != nil {
		return nil, fmt.Errorf("member's TLS files: %w", err)
	}
	return set.Config(), nil
}

// WarnIfUntrusted logs each of c.Certificates that has expired, or that neither c.RootCAs nor c.ClientCAs has signed.
// That is no reason to refuse a start: the other members may trust more CAs, and a rollback needs the server to start.
func WarnIfUntrusted(c *tls.Config, warn func(msg string, args ...any)) {
	for _, own := range c.Certificates {
		err := verify(own, c.RootCAs)
		if err != nil && (c.ClientCAs == nil || verify(own, c.ClientCAs) != nil) {
			warn("other members may reject this member's certificate", "error", err,
				"do", "install a valid certificate from the members' CA")
		}
	}
}

// verify checks that the chain of own is valid now, and leads to one of roots.
func verify(own tls.Certificate, roots *x509.CertPool) error {
	return verifyFor(own, roots, "", x509.ExtKeyUsageAny)
}

// verifyFor is like verify, and also checks that own allows usage and names host, unless host is empty.
func verifyFor(own tls.Certificate, roots *x509.CertPool, host string, usage x509.ExtKeyUsage) error {
	chain, err := x509.ParseCertificates(slices.Concat(own.Certificate...))
	if len(chain) == 0 {
		return err
	}

	opts := x509.VerifyOptions{
		Roots:         roots,
		Intermediates: x509.NewCertPool(),
		DNSName:       host,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	}
	for _, cert := range chain[1:] {
		opts.Intermediates.AddCert(cert)
	}
	_, err = chain[0].Verify(opts)
	return err
}
