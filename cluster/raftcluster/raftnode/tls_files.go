package raftnode

import (
	"crypto/tls"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/mtls"
)

// verifyRenewal is the certfile.Rule for the files of [LoadTLS].
func (n *Node) verifyRenewal(inUse, next *certfile.Set) error {
	// Open refuses the certificate of another member, which is worse than one that is only invalid.
	if err := checkIdentifies(next.Pair, raft.ServerID(n.c.ID)); err != nil {
		return err
	}

	const anyHost = "" // members know each other by their IDs
	return mtls.VerifyRenewal(inUse, next, anyHost, len(n.servers()) > 1)
}

// GetCertificate returns the certificate that this member now presents to the others. Use it in a tls.Config for your
// clients, if they get the same certificate, so that a renewal reaches them too.
func (n *Node) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	config := n.port.identity.current()
	if len(config.Certificates) == 0 {
		return config.GetCertificate(hello)
	}
	return &config.Certificates[0], nil
}
