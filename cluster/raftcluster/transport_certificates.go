package raftcluster

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/mtls"
)

// loadCertificates reads the TLS files of c. It returns nil if c names none.
func loadCertificates(c *TransportConfig) (*mtls.Loaded, error) {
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

	loaded, err := mtls.Files{CA: c.CAFile, Cert: c.CertFile, Key: c.KeyFile}.Open()
	if err != nil {
		return nil, fmt.Errorf("raftcluster: %w", err)
	}
	return loaded, nil
}

// transportFiles are the TLS files of a Transport whose raft is running.
type transportFiles struct {
	transport *Transport
	raft      *raft.Raft
	local     raft.ServerID
}

// RereadTLS implements mtls.Rereader.
func (f transportFiles) RereadTLS() error {
	servers := f.raft.GetConfiguration().Configuration().Servers
	_, err := f.transport.certs.Reread(f.transport.dialedHost(servers, f.local), len(servers) > 1)
	return err
}

// RereadTLS returns an error unless this member could restart with its TLS files as they are now. It returns nil if it
// does not know them. Applications do not call it.
func (m *Member) RereadTLS() error {
	if m.c.TLSFiles == nil {
		return nil
	}
	return m.c.TLSFiles.RereadTLS()
}
