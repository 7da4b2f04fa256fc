package certfile

import (
	"crypto/x509"
	"slices"
	"time"
)

// RenewBefore returns how long before its expiry a certificate with the given lifetime should have been renewed.
// Automatic renewal happens earlier, even for a certificate that is valid for an hour.
func RenewBefore(lifetime time.Duration) time.Duration { return min(14*24*time.Hour, lifetime/5) }

// An Expiry has the earliest dates among some certificates. It is zero if there are none.
type Expiry struct {
	At  time.Time // the first expires
	Due time.Time // the first is overdue for renewal
}

// Overdue reports whether a certificate should have been renewed by now.
func (e Expiry) Overdue() bool { return !e.Due.IsZero() && time.Now().After(e.Due) }

// With returns the earliest dates among those of e and certs. It ignores nil.
func (e Expiry) With(certs ...*x509.Certificate) Expiry {
	for _, cert := range certs {
		if cert == nil {
			continue
		}
		lifetime := cert.NotAfter.Sub(cert.NotBefore)
		e = e.merge(Expiry{At: cert.NotAfter, Due: cert.NotAfter.Add(-RenewBefore(lifetime))})
	}
	return e
}

// merge returns the earliest dates of e and other.
func (e Expiry) merge(other Expiry) Expiry {
	if other.At.IsZero() {
		return e
	}
	if e.At.IsZero() || other.At.Before(e.At) {
		e.At = other.At
	}
	if e.Due.IsZero() || other.Due.Before(e.Due) {
		e.Due = other.Due
	}
	return e
}

// Expiry returns the earliest dates among the certificates on which new connections depend, including their CA if s
// knows it. It reads no file.
func (s *Source) Expiry() Expiry {
	if set := s.inUse.Load(); set != nil {
		return set.expiry
	}
	return s.fixed
}

// longestLasting returns the path from presented to one of roots that expires last, or presented if there is none. One
// path is enough, as while a CA is replaced.
func longestLasting(presented []*x509.Certificate, roots *x509.CertPool) []*x509.Certificate {
	if roots == nil || len(presented) == 0 {
		return presented
	}

	opts := x509.VerifyOptions{
		Roots:         roots,
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	for _, cert := range presented[1:] {
		opts.Intermediates.AddCert(cert)
	}
	paths, err := presented[0].Verify(opts)

	// A CA that has expired must still count, so look for the path of the certificate's first moment.
	if err != nil {
		opts.CurrentTime = presented[0].NotBefore
		paths, err = presented[0].Verify(opts)
	}
	if err != nil {
		return presented
	}

	// The dates of the server's own certificate are the same on all paths, and could hide the difference.
	issuersExpire := func(path []*x509.Certificate) time.Time { return Expiry{}.With(path[1:]...).At }
	return slices.MaxFunc(paths, func(a, b []*x509.Certificate) int { return issuersExpire(a).Compare(issuersExpire(b)) })
}
