package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/examples/internal/web"
)

// settings validates the flags, and loads the keys, certificates and list of members. It rejects settings with which
// the member could not join its cluster, or would form a separate one.
func (s *server) settings() (err error) {
	if err := web.CheckRestart(s.restart, restarts); err != nil {
		return err
	}
	s.members, err = parseMembers(s.memberTexts)
	if err != nil {
		return err
	}
	self, ok := s.members.get(s.id)
	if !ok {
		return fmt.Errorf("--id: %s is not in the --member list", s.id)
	}
	s.url = self.url
	if err := s.checkAddresses(self); err != nil {
		return err
	}
	s.keys, err = web.Keys(s.keyFiles, s.log)
	if err != nil {
		return err
	}
	s.ended, err = s.monitoring.Ended()
	if err != nil {
		return err
	}
	if len(s.keys) == 0 && !s.allowUnsigned {
		return fmt.Errorf("no --upgrade-key: this member could never be upgraded; make one with %q, or say --allow-unsigned",
			product+" upgrade keygen")
	}
	if s.ca == "" || s.cert == "" || s.key == "" {
		return errors.New("members know each other by certificates: --tls-ca, --tls-cert and --tls-key are needed; serve --help says how to make them")
	}
	s.tls, err = raftnode.LoadTLS(s.ca, s.cert, s.key)
	if err != nil {
		return err
	}
	if !signedByCA(s.tls) {
		return fmt.Errorf("--tls-ca %s did not sign --tls-cert %s, so no other member would believe it: give the certificate of the authority that did",
			s.ca, s.cert)
	}
	named, err := raftnode.CertificateID(s.tls.Certificates[0].Leaf)
	if err != nil {
		return fmt.Errorf("--tls-cert %s: %w", s.cert, err)
	}
	if string(named) != s.id {
		return fmt.Errorf("--tls-cert %s is the certificate of %s, and this is %s (--id)", s.cert, named, s.id)
	}
	return nil
}

// startable returns the hook that reads settings and users again, as the next start will.
func (s *server) startable() func(context.Context) error {
	flags := *s
	return func(context.Context) error {
		next := flags
		err := errors.Join(next.settings(), web.CheckUsers(next.dir))
		if err != nil {
			return err
		}
		if time.Now().After(next.tls.Certificates[0].Leaf.NotAfter) {
			expired := x509.CertificateInvalidError{Reason: x509.Expired, Detail: "renew it"} // does not block a rollback
			return fmt.Errorf("--tls-cert %s has expired, so this member could not rejoin: %w", next.cert, expired)
		}
		for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			if err := verifyCertificate(next.tls, time.Now(), usage); err != nil {
				return fmt.Errorf("--tls-cert %s must be valid now for both server and client authentication: %w", next.cert, err)
			}
		}
		return nil
	}
}

func (s *server) checkAddresses(self member) error {
	s.listen, s.listenPeers = web.TrimSetting(s.listen), web.TrimSetting(s.listenPeers)
	for _, listen := range []struct{ flag, address, dialled string }{
		{"--listen", s.listen, host(self.url)}, {"--listen-peers", s.listenPeers, self.peer},
	} {
		if err := web.CheckAddress(listen.address); err != nil {
			return fmt.Errorf("%s: %w", listen.flag, err)
		}
		if err := web.CheckPort(listen.dialled, listen.address); err != nil {
			return fmt.Errorf("--member %s: %w (%s)", self.id, err, listen.flag)
		}
	}
	return nil
}

func host(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Host
}

// signedByCA reports whether the certificate in c was issued by one of c.RootCAs. It ignores expiry.
func signedByCA(c *tls.Config) bool {
	err := verifyCertificate(c, c.Certificates[0].Leaf.NotBefore, x509.ExtKeyUsageAny)
	return !errors.As(err, new(x509.UnknownAuthorityError))
}

// verifyCertificate verifies the certificate in c against c.RootCAs, for the given time and usage.
func verifyCertificate(c *tls.Config, at time.Time, usage x509.ExtKeyUsage) error {
	own := c.Certificates[0]
	intermediates := x509.NewCertPool()
	for _, der := range own.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(cert)
		}
	}
	_, err := own.Leaf.Verify(x509.VerifyOptions{Roots: c.RootCAs, Intermediates: intermediates,
		CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}
