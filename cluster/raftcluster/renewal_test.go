package raftcluster_test

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
)

// Two members replace their CA in three steps. After each change, both can open a connection to the other, and get its
// present certificate.
func TestCAIsReplacedWithoutARestart(t *testing.T) {
	type member struct {
		files     certfile.Files
		cert      *x509.Certificate
		server    slotServer
		transport *raftcluster.Transport
	}
	oldCA := certtest.NewAuthority(t, time.Hour)
	newCA := certtest.NewAuthority(t, time.Hour)

	members := []*member{{}, {}}
	servers := []raft.Server{{ID: "m1"}, {ID: "m2"}}
	for i, m := range members {
		m.files = certtest.FilesIn(t.TempDir())
		m.cert = oldCA.Issue(m.files)
		m.transport = newTransport(t, raftcluster.TransportConfig{
			Server: &m.server, CAFile: m.files.CA, CertFile: m.files.Cert, KeyFile: m.files.Key,
		})
		servers[i].Address = m.transport.LocalAddr()
	}
	for i, m := range members {
		startRaft(t, m.transport, servers[i].ID, &kv{}, servers...)
	}

	// presented returns the certificate that from gets on a new connection to the member to.
	presented := func(from, to *member) *x509.Certificate {
		var conn net.Conn
		trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { conn = info.Conn }}
		url := "raft://" + string(to.transport.LocalAddr()) + "/report"
		request, err := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), "GET", url, nil)
		noError(t, err)
		request.Close = true

		res, err := from.server.slot.PeerClient.Do(request)
		noError(t, err)
		res.Body.Close()
		return conn.(interface{ ConnectionState() tls.ConnectionState }).ConnectionState().PeerCertificates[0]
	}

	for step, change := range []func(*member){
		func(m *member) { noError(t, os.WriteFile(m.files.CA, slices.Concat(oldCA.PEM(), newCA.PEM()), 0o600)) },
		func(m *member) { m.cert = newCA.Issue(m.files) },
		func(m *member) { noError(t, os.WriteFile(m.files.CA, newCA.PEM(), 0o600)) },
	} {
		for i, m := range members {
			other := members[1-i]
			change(m)
			noError(t, m.server.slot.Certificates.Reread())
			if !presented(other, m).Equal(m.cert) || !presented(m, other).Equal(other.cert) {
				t.Fatalf("step %d on %s: an old certificate is in use", step+1, servers[i].ID)
			}
		}
	}
}
