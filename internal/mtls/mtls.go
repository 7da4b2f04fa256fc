// Package mtls configures mutual TLS between the members of a cluster.
package mtls

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io/fs"
)

// Config returns a copy of c that admits only clients with a certificate from c.ClientCAs, or from c.RootCAs if that is
// nil. The copy also serves for dialing. The error wraps fs.ErrInvalid if the CA or the certificate is missing.
func Config(c *tls.Config) (*tls.Config, error) {
	switch {
	case c == nil || c.RootCAs == nil: // the system's CAs also sign for non-members
		return nil, fmt.Errorf("set RootCAs to the CA of the members: %w", fs.ErrInvalid)
	case len(c.Certificates) == 0 && (c.GetCertificate == nil || c.GetClientCertificate == nil):
		return nil, fmt.Errorf("set Certificates to this member's certificate, "+
			"or both GetCertificate and GetClientCertificate: %w", fs.ErrInvalid)
	}
	members := cmp.Or(c.ClientCAs, c.RootCAs)
	enforce := func(c *tls.Config) *tls.Config {
		if c = c.Clone(); c != nil {
			c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, cmp.Or(c.ClientCAs, members)
		}
		return c
	}
	c = enforce(c)
	if get := c.GetConfigForClient; get != nil { // its result replaces all of c
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := get(hello)
			return enforce(chosen), err
		}
	}
	return c, nil
}
