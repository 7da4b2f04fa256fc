package mtls

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// ErrRejected marks certificates with which a member would start, but could not communicate with the others.
var ErrRejected = errors.New("this member could not rejoin its cluster")

// Files names the PEM or DER files of a member.
type Files struct {
	CA   string // the certificates of the members' CAs
	Cert string // this member's certificate, followed by any intermediate certificates
	Key  string // its private key
}

// Load reads the files. It does not verify the certificate, because a rollback needs the server to start regardless.
func (f Files) Load() (*tls.Config, error) {
	pair, err := certfile.Pair(f.Cert, f.Key)
	if err != nil {
		return nil, fmt.Errorf("member's certificate: %w", err)
	}
	pool, err := certfile.Pool(f.CA)
	if err != nil {
		return nil, fmt.Errorf("members' CA: %w", err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: pool}, nil
}

// Verify checks that next, a result of Load, is valid now for a server at host and for a client. An empty host is not
// checked. The error wraps ErrRejected.
func (f Files) Verify(next *tls.Config, host string) error {
	own := next.Certificates[0]
	if err := verifyFor(own, next.RootCAs, host, x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("%w: %s is not a valid server certificate from %s: %w", ErrRejected, f.Cert, f.CA, err)
	}
	if err := verifyFor(own, next.RootCAs, "", x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("%w: %s is not a valid client certificate from %s: %w", ErrRejected, f.Cert, f.CA, err)
	}
	return nil
}

// VerifyChange checks that a member that restarts with next could communicate with members that are still set up like
// running. Both are results of Load. The error wraps ErrRejected.
func (f Files) VerifyChange(running, next *tls.Config) error {
	// A running certificate that is itself invalid shows nothing about the other members, and must be replaceable.
	if verify(running.Certificates[0], running.RootCAs) != nil {
		return nil
	}

	if err := verify(next.Certificates[0], running.RootCAs); err != nil {
		return fmt.Errorf("%w: %s is from a CA that the running member does not trust; "+
			"first add that CA to %s and restart all members with their old certificates: %w",
			ErrRejected, f.Cert, f.CA, err)
	}
	if err := verify(running.Certificates[0], next.RootCAs); err != nil {
		return fmt.Errorf("%w: %s lacks the CA of the certificate in use; "+
			"keep that CA until all members have restarted with new certificates: %w", ErrRejected, f.CA, err)
	}
	return nil
}
