package raftcluster_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
)

// checkOfFiles starts a member with c, and returns its check before a restart. Raft's configuration lists it at
// address, which nobody dials.
func checkOfFiles(t *testing.T, c raftcluster.TransportConfig, address raft.ServerAddress,
	others ...raft.Server) func() error {
	t.Helper()
	servers := append([]raft.Server{{ID: "m1", Address: address}}, others...)
	server := new(slotServer)
	c.Server = server
	startRaft(t, newTransport(t, c), "m1", &kv{}, servers...)
	return server.slot.Certificates.Reread
}

// install writes a certificate from issuer into the files of c, and trusts the given CAs.
func install(t *testing.T, c raftcluster.TransportConfig, issuer *democerts.Authority, trusted ...[]byte) {
	t.Helper()
	noError(t, issuer.Write(filepath.Dir(c.CAFile), "m1"))
	noError(t, os.WriteFile(c.CAFile, slices.Concat(trusted...), 0o600))
}

func TestCertificateFilesOfAnotherCA(t *testing.T) {
	oldCA, newCA := newAuthority(t), newAuthority(t)
	type files struct {
		issuer  *democerts.Authority
		trusted []byte
	}
	both := slices.Concat(oldCA.PEM(), newCA.PEM())
	before := files{issuer: oldCA, trusted: oldCA.PEM()}
	added := files{issuer: oldCA, trusted: both}
	reissued := files{issuer: newCA, trusted: both}
	after := files{issuer: newCA, trusted: newCA.PEM()}
	mismatched := files{issuer: newCA, trusted: oldCA.PEM()}

	for name, tc := range map[string]struct {
		running, next files
		wantErr       string
	}{
		"renewed":              {running: before, next: before},
		"new CA added":         {running: before, next: added},
		"reissued":             {running: added, next: reissued},
		"old CA removed":       {running: reissued, next: after},
		"mistake repaired":     {running: mismatched, next: before},
		"not from its CA file": {running: before, next: mismatched, wantErr: "not a valid server certificate"},
		"all replaced at once": {running: before, next: after, wantErr: "first add that CA"},
		"reissued too early":   {running: before, next: reissued, wantErr: "first add that CA"},
		"removed too early":    {running: added, next: after, wantErr: "keep that CA"},
	} {
		t.Run(name, func(t *testing.T) {
			c := withFiles(t, oldCA)
			install(t, c, tc.running.issuer, tc.running.trusted)
			other := raft.Server{ID: "m2", Address: newTransport(t, withFiles(t, oldCA)).LocalAddr()}
			check := checkOfFiles(t, c, "127.0.0.1:7001", other)

			install(t, c, tc.next.issuer, tc.next.trusted)
			err := check()
			if tc.wantErr == "" {
				noError(t, err)
			} else if !errors.Is(err, certfile.ErrRejected) || !strings.Contains(err.Error(), tc.wantErr) {
				t.Errorf("got %v, want a rejection with %q", err, tc.wantErr)
			}
		})
	}
}

// The host that counts is the one in raft's configuration, not the advertised 127.0.0.1.
func TestCertificateFilesNameTheHost(t *testing.T) {
	c := withFiles(t, newAuthority(t))
	other := raft.Server{ID: "m2", Address: newTransport(t, c).LocalAddr()}
	noError(t, checkOfFiles(t, c, "localhost:7001", other)())

	err := checkOfFiles(t, c, "127.0.0.9:7001", other)()
	if !errors.Is(err, certfile.ErrRejected) || !errors.As(err, new(x509.HostnameError)) {
		t.Errorf("a certificate for another host: %v", err)
	}
}

// Nobody dials the only member, so its certificate may name any host.
func TestCertificateFilesOfTheOnlyMember(t *testing.T) {
	c := withFiles(t, newAuthority(t))
	noError(t, checkOfFiles(t, c, "127.0.0.9:7001")())
}

// The member is alone, so it may also change its CA in one step.
func TestCertificateFilesNeedBothUsages(t *testing.T) {
	c := withFiles(t, newAuthority(t))
	certtest.NeedsBothUsages(t, c.CAFile, c.CertFile, c.KeyFile, checkOfFiles(t, c, "127.0.0.1:7001"))
}

func TestCertificateFilesExpired(t *testing.T) {
	c := withFiles(t, newAuthority(t))
	own, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
	noError(t, err)
	own.Leaf.NotAfter = own.Leaf.NotBefore
	der, err := x509.CreateCertificate(rand.Reader, own.Leaf, own.Leaf, own.Leaf.PublicKey, own.PrivateKey)
	noError(t, err)
	noError(t, os.WriteFile(c.CertFile, der, 0o600))
	noError(t, os.WriteFile(c.CAFile, der, 0o600))

	// The member starts nevertheless, as a rollback needs.
	err = checkOfFiles(t, c, "127.0.0.1:7001")()
	var invalid x509.CertificateInvalidError
	if !errors.Is(err, certfile.ErrRejected) || !errors.As(err, &invalid) || invalid.Reason != x509.Expired {
		t.Errorf("an expired certificate: %v", err)
	}
}

// A pair that does not match would stop any start, so it is more than a rejection. The files are still found after the
// server has changed its working directory.
func TestCertificateFilesHalfReplaced(t *testing.T) {
	ca := newAuthority(t)
	c := withFiles(t, ca)
	t.Chdir(filepath.Dir(c.CAFile))
	relative := raftcluster.TransportConfig{
		CAFile:   democerts.CAFile,
		CertFile: democerts.CertFile,
		KeyFile:  democerts.KeyFile,
	}
	check := checkOfFiles(t, relative, "127.0.0.1:7001")
	t.Chdir(t.TempDir())
	noError(t, check())

	cert, _, err := ca.Member("m1")
	noError(t, err)
	noError(t, os.WriteFile(c.CertFile, cert, 0o600))
	if err := check(); err == nil || errors.Is(err, certfile.ErrRejected) {
		t.Errorf("a new certificate with the old key: %v", err)
	}
}
