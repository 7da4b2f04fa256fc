package mtls

import (
	"crypto/x509"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// VerifyRenewal returns an error unless a member that uses inUse, and is dialed at host, could communicate with the
// others with next. An empty host is not checked. The error wraps [certfile.ErrRejected].
func VerifyRenewal(inUse, next *certfile.Set, host string, hasPeers bool) error {
	if !hasPeers { // nobody dials this member, or knows its present CA
		return verifyUsages(next, "")
	}
	if err := verifyUsages(next, host); err != nil {
		return err
	}
	return verifyChangeOfCA(inUse, next)
}

// verifyUsages checks that the certificate of next is valid now for a server at host and for a client.
func verifyUsages(next *certfile.Set, host string) error {
	if err := verifyFor(next.Pair, next.CAs, host, x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("%w: %s is not a valid server certificate from %s: %w",
			certfile.ErrRejected, next.Files.Cert, next.Files.CA, err)
	}
	if err := verifyFor(next.Pair, next.CAs, "", x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("%w: %s is not a valid client certificate from %s: %w",
			certfile.ErrRejected, next.Files.Cert, next.Files.CA, err)
	}
	return nil
}

// verifyChangeOfCA checks that a member with next could communicate with members that are still set up like inUse.
func verifyChangeOfCA(inUse, next *certfile.Set) error {
	// A certificate in use that is itself invalid shows nothing about the other members, and must be replaceable.
	if verify(inUse.Pair, inUse.CAs) != nil {
		return nil
	}

	if err := verify(next.Pair, inUse.CAs); err != nil {
		return fmt.Errorf("%w: %s is from a CA that the running member does not trust; "+
			"first add that CA to %s on all members, while they have their old certificates: %w",
			certfile.ErrRejected, next.Files.Cert, next.Files.CA, err)
	}
	if err := verify(inUse.Pair, next.CAs); err != nil {
		return fmt.Errorf("%w: %s lacks the CA of the certificate in use; "+
			"keep that CA until all members use new certificates: %w", certfile.ErrRejected, next.Files.CA, err)
	}
	return nil
}
