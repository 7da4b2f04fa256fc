package raftnode_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
)

const untrusted = "may reject this member's certificate"

// The check of expiring certificates reads the chain, with its CA, from the connections of PeerClient.
func TestPeerClientExposesCertificates(t *testing.T) {
	m := newSite(t, func(c *raftnode.Config) {
		c.Peers, c.URL = peers(c.ID), func(raft.Server) string { return "http://127.0.0.1:1" }
	}, "a").members[0]
	var state tls.ConnectionState
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		state = got.Conn.(interface{ ConnectionState() tls.ConnectionState }).ConnectionState()
	}})
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:1/x", nil)
	res, err := m.PeerClient().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	if res.Body.Close(); len(state.VerifiedChains) != 1 || len(state.VerifiedChains[0]) != 2 {
		t.Errorf("verified chains: %v", state.VerifiedChains)
	}
	if strings.Contains(m.log.String(), untrusted) {
		t.Error("a warning about a valid certificate")
	}
}

func TestOpenWarnsOfOwnCertificate(t *testing.T) {
	other, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := other.TLS("a")
	if err != nil {
		t.Fatal(err)
	}
	m := prepare(t, func(c *raftnode.Config) { c.TLS.Certificates = foreign.Certificates }, "a").members[0]
	if m.start(); !strings.Contains(m.log.String(), untrusted) {
		t.Error("no warning about a certificate from the wrong CA")
	}
}
