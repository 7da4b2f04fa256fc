package raftnode

import (
	"cmp"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/mtls"
)

// tlsFiles are the files from which [LoadTLS] has read the Config.TLS of a node, if it has.
type tlsFiles struct{ node *Node }

// RereadTLS implements mtls.Rereader.
func (f tlsFiles) RereadTLS() error {
	loaded := mtls.OriginOf(f.node.c.TLS)
	if loaded == nil {
		return nil
	}

	const anyHost = "" // members know each other by their IDs
	next, filesErr := loaded.Reread(anyHost, len(f.node.servers()) > 1)
	if next == nil {
		return filesErr
	}

	// Open refuses the certificate of another member, which is worse than one that is only invalid.
	_, openErr := newIdentity(raft.ServerID(f.node.c.ID), next, f.node.authorise)
	return cmp.Or(openErr, filesErr)
}
