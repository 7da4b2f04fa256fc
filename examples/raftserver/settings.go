package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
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
		return fmt.Errorf("no --upgrade-key: this member could never be upgraded; "+
			"make one with %q, or say --allow-unsigned", product+" upgrade keygen")
	}

	return s.loadCertificate()
}

// loadCertificate loads the TLS files, and checks that the other members will accept the certificate for this member.
func (s *server) loadCertificate() (err error) {
	if s.ca == "" || s.cert == "" || s.key == "" {
		return errors.New("members know each other by certificates: --tls-ca, --tls-cert and --tls-key are needed; " +
			"serve --help says how to make them")
	}
	s.tls, err = raftnode.LoadTLS(s.ca, s.cert, s.key)
	if err != nil {
		return err
	}

	if !signedByCA(s.tls) {
		return fmt.Errorf("--tls-ca %s did not sign --tls-cert %s, so no other member would believe it: "+
			"give the certificate of the authority that did", s.ca, s.cert)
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
		next := flags // settings changes its receiver, so each call needs a copy
		if err := errors.Join(next.settings(), web.CheckUsers(next.dir)); err != nil {
			return err
		}
		return next.checkCertificateValid()
	}
}

// checkCertificateValid returns an error unless the certificate is valid now, for both ends of a connection.
func (s *server) checkCertificateValid() error {
	if time.Now().After(s.tls.Certificates[0].Leaf.NotAfter) {
		// An error of this type does not block a rollback.
		expired := x509.CertificateInvalidError{Reason: x509.Expired, Detail: "renew it"}
		return fmt.Errorf("--tls-cert %s has expired, so this member could not rejoin: %w", s.cert, expired)
	}

	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err := verifyCertificate(s.tls, time.Now(), usage); err != nil {
			return fmt.Errorf("--tls-cert %s must be valid now for both server and client authentication: %w",
				s.cert, err)
		}
	}
	return nil
}

// checkAddresses trims the listen addresses, and compares them with those that self advertises.
func (s *server) checkAddresses(self member) error {
	s.listen = strings.TrimSpace(s.listen)
	s.listenPeers = strings.TrimSpace(s.listenPeers)

	ports := []struct{ flag, listen, advertised string }{
		{flag: "--listen", listen: s.listen, advertised: host(self.url)},
		{flag: "--listen-peers", listen: s.listenPeers, advertised: self.peer},
	}
	for _, port := range ports {
		if err := web.CheckAddress(port.listen); err != nil {
			return fmt.Errorf("%s: %w", port.flag, err)
		}
		if err := web.CheckPort(port.advertised, port.listen); err != nil {
			return fmt.Errorf("--member %s: %w (%s)", self.id, err, port.flag)
		}
	}
	return nil
}

// host returns the host and port of a URL, or "" if it is invalid.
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

	_, err := own.Leaf.Verify(x509.VerifyOptions{
		Roots:         c.RootCAs,
		Intermediates: intermediates,
		CurrentTime:   at,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	return err
}
