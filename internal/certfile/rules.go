package certfile

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrRejected marks files with which a server would start, but whose certificate its clients or members would reject.
var ErrRejected = errors.New("new connections would fail")

// ForClients is the [Rule] for a server whose clients have CAs that it does not know. It accepts the certificate that
// is in use, whatever its faults, because a restart would add no harm.
func ForClients(inUse, next *Set) error {
	if samePair(inUse.Pair, next.Pair) {
		return nil
	}

	if next.cutOff {
		return fmt.Errorf("%w: %s has an incomplete intermediate certificate", ErrRejected, next.Files.Cert)
	}

	// The server's own certificate stands in for the unknown CAs, which leaves its dates and usage to verify. The rest
	// of the chain is not verified, since clients may have a path of their own.
	leaf := next.Chain[0]
	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots}); err != nil {
		return fmt.Errorf("%w: %s is not a valid server certificate: %w", ErrRejected, next.Files.Cert, err)
	}

	// A self-signed certificate is often a placeholder until the first real one is issued.
	if old := inUse.Chain[0]; bytes.Equal(old.RawIssuer, old.RawSubject) {
		return nil
	}
	return KeepsAHost(inUse, next)
}

// KeepsAHost is a [Rule] for a server that does not know by which name it is reached. It rejects a certificate that
// covers none of the hosts of the one in use.
func KeepsAHost(inUse, next *Set) error {
	old := inUse.Chain[0]
	renewed := next.Chain[0]
	oldHosts := hostsOf(old)

	// Compare in both directions, because a wildcard may replace a name, and a name a wildcard.
	if len(oldHosts) == 0 || coversAny(renewed, oldHosts) || coversAny(old, hostsOf(renewed)) {
		return nil
	}
	return fmt.Errorf("%w: %s is for none of the hosts of the certificate in use (%s); "+
		"if that is intended, stop the server and start it again",
		ErrRejected, next.Files.Cert, strings.Join(oldHosts, ", "))
}

func hostsOf(cert *x509.Certificate) []string {
	hosts := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

func coversAny(cert *x509.Certificate, hosts []string) bool {
	return slices.ContainsFunc(hosts, func(host string) bool { return cert.VerifyHostname(host) == nil })
}
