package main

import (
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// A certificate from the wrong CA fails Startable, but not the start itself, which a rollback needs.
func TestStartableVerifiesCertificate(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	old, err := democerts.New()
	must(err)
	next, err := democerts.New()
	must(err)
	dir, l := t.TempDir(), proctest.Listen(t)
	trust := func(pem []byte) { must(os.WriteFile(filepath.Join(dir, democerts.CAFile), pem, 0o600)) }
	certify(t, next, 0, l, dir)
	trust(old.PEM())
	freeport.Release(l)
	self := httpserver.New(httpserver.Config{Product: "raftkv", Version: version})
	must((&store{}).open(self, "m1", dir, "m1="+l.Addr().String(), dir))
	defer self.Upgrade.Stop(t.Context())

	if err := self.Upgrade.Startable(t.Context()); !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Errorf("the wrong CA: %v", err)
	}
	trust(append(old.PEM(), next.PEM()...))
	if err := self.Upgrade.Startable(t.Context()); err != nil {
		t.Errorf("a bundle of both CAs: %v", err)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	certtest.NeedsBothUsages(t, in(democerts.CAFile), in(democerts.CertFile), in(democerts.KeyFile),
		func() error { return self.Upgrade.Startable(t.Context()) })
	next.Addresses = nil
	must(next.Write(dir, "m1"))
	named := l.Addr().(*net.TCPAddr).IP.Equal(net.IPv4(127, 0, 0, 1))
	if err := self.Upgrade.Startable(t.Context()); errors.As(err, new(x509.HostnameError)) == named {
		t.Errorf("a certificate for 127.0.0.1 at %v: %v", l.Addr(), err)
	}
}
