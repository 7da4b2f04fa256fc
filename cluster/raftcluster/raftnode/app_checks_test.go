package raftnode_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
)

// Both of the application's certificate checks run on the accepting and on the dialling side.
func TestApplicationCertificateChecks(t *testing.T) {
	revoked := func(cert *x509.Certificate) error {
		if id, _ := raftnode.CertificateID(cert); id != "b" {
			return nil
		}
		return errors.New("that of b is revoked")
	}
	for name, check := range map[string]func(*tls.Config){
		"VerifyPeerCertificate": func(c *tls.Config) {
			c.VerifyPeerCertificate = func(raw [][]byte, chains [][]*x509.Certificate) error {
				if len(chains) == 0 || !slices.Equal(raw[0], chains[0][0].Raw) {
					return fmt.Errorf("%d chains for %d certificates", len(chains), len(raw))
				}
				return revoked(chains[0][0])
			}
		},
		"VerifyConnection": func(c *tls.Config) {
			c.VerifyConnection = func(s tls.ConnectionState) error {
				if len(s.VerifiedChains) == 0 {
					return errors.New("no chains")
				}
				return revoked(s.PeerCertificates[0])
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := prepare(t, func(c *raftnode.Config) {
				c.Peers = http.NotFoundHandler()
				if c.ID == "a" {
					check(c.TLS)
				}
			}, "a", "b", "c")
			for _, m := range s.members {
				m.start()
			}
			a := s.members[0]
			for _, other := range s.members[1:] {
				certs, err := s.ca.TLS(other.id)
				if err != nil {
					t.Fatal(err)
				}
				valid := other.id != "b"
				try := knock
				if !valid {
					try = awaitRefusal
				}
				if err := try(a.listener.Addr(), certs, "leaderlast-call/1"); wasAdmitted(err) != valid {
					t.Errorf("%s knocks: %v", other.id, err)
				}
				resp, err := a.PeerClient().Get("https://" + other.listener.Addr().String())
				if err == nil {
					resp.Body.Close()
				}
				if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "that of b is revoked") {
					t.Errorf("%s is dialled: %v", other.id, err)
				}
			}
			await(t, "word on b", func() bool {
				return strings.Contains(a.log.String(), "[WARN]  a: connection refused") && strings.Contains(a.log.String(), "that of b is revoked")
			})
		})
	}
}

// NoSnapshotRestoreOnStart is refused, because the node would start without the record and the outcome cache.
func TestSnapshotsAreRestored(t *testing.T) {
	s := prepare(t, func(c *raftnode.Config) { c.Raft.NoSnapshotRestoreOnStart = true }, "a")
	if _, err := raftnode.Open(testContext(t), s.members[0].config()); !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), "NoSnapshotRestoreOnStart") {
		t.Errorf("got %v", err)
	}
}
