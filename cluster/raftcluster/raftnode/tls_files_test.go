package raftnode_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/certfile"
)

func TestNodeRereadsItsTLSFiles(t *testing.T) {
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	keyFile := filepath.Join(dir, democerts.KeyFile)
	if err := ca.Write(dir, "a"); err != nil {
		t.Fatal(err)
	}
	loaded, err := raftnode.LoadTLS(filepath.Join(dir, democerts.CAFile), filepath.Join(dir, democerts.CertFile), keyFile)
	if err != nil {
		t.Fatal(err)
	}
	m := prepare(t, func(c *raftnode.Config) { c.TLS = loaded.Clone() }, "a", "b").members[0]
	m.start()

	var accepted tls.Certificate
	for _, test := range []struct {
		name                string
		change              func() error
		wantErr, wantCutOff bool
	}{
		{name: "renewed", change: func() error { return ca.Write(dir, "a") }},
		{name: "of another member", change: func() error { return ca.Write(dir, "b") }, wantErr: true},
		{name: "of another CA", change: func() error { return foreign.Write(dir, "a") }, wantErr: true, wantCutOff: true},
		{name: "without a key", change: func() error { return os.Remove(keyFile) }, wantErr: true},
	} {
		if err := test.change(); err != nil {
			t.Fatal(err)
		}
		err := m.Membership().CertificateSource().Reread()
		if (err != nil) != test.wantErr || errors.Is(err, certfile.ErrRejected) != test.wantCutOff {
			t.Errorf("%s: got %v", test.name, err)
		}

		if !test.wantErr {
			accepted, err = tls.LoadX509KeyPair(filepath.Join(dir, democerts.CertFile), keyFile)
			if err != nil {
				t.Fatal(err)
			}
		}
		forClients, err := m.GetCertificate(nil)
		if err != nil || !forClients.Leaf.Equal(accepted.Leaf) || !m.presented().Equal(accepted.Leaf) {
			t.Errorf("%s: the last accepted certificate is not in use: %v", test.name, err)
		}
	}
}

// presented returns the certificate that m presents on a new connection.
func (m *member) presented() *x509.Certificate {
	conn, err := tls.Dial("tcp", m.listener.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		m.site.t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}
