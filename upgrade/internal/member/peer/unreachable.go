package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// lastErrors holds the error of the last report request to each member, if that request failed.
type lastErrors struct {
	mu   sync.Mutex
	last map[cluster.MemberID]error
}

// set records the result of a request to the member id. A nil err clears its last failure.
func (s *lastErrors) set(id cluster.MemberID, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.last, id)
		return
	}
	s.last[id] = err
}

// LastFailure returns a readable explanation of why the last request for the report of m failed. It returns "" if that
// request succeeded, or none was made.
func (p Client) LastFailure(m cluster.Member) string {
	if p.failures == nil {
		return ""
	}
	p.failures.mu.Lock()
	err := p.failures.last[m.ID]
	p.failures.mu.Unlock()
	if err == nil {
		return ""
	}
	return describeFailure(m, err)
}

// describeFailure translates the common causes of a failed request to m, such as TLS, DNS and connection errors, into a
// short phrase.
func describeFailure(m cluster.Member, err error) string {
	where := m.Addr
	if u, parseErr := url.Parse(m.Addr); parseErr == nil && u.Host != "" {
		where = u.Host
	}

	var (
		invalid   x509.CertificateInvalidError
		unknownCA x509.UnknownAuthorityError
		name      x509.HostnameError
		dns       *net.DNSError
		wrong     *wrongMemberError
	)
	switch {
	case errors.As(err, &wrong):
		return fmt.Sprintf("%s answers at %s, which should be the address of %s", wrong.answers, where, m.ID)

	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil:
		// x509.Expired also covers a certificate that is not valid yet.
		if time.Now().Before(invalid.Cert.NotBefore) {
			start := invalid.Cert.NotBefore.UTC().Format(minuteLayout)
			return "its certificate is not valid before " + start + ", by the clock of this member"
		}
		return "its certificate expired on " + invalid.Cert.NotAfter.UTC().Format(minuteLayout)
	case errors.As(err, &unknownCA):
		return "its certificate is signed by a CA that this member does not trust"
	case errors.As(err, &name):
		return "its certificate does not name " + name.Host

	case isAlert(err):
		return "it refuses the certificate of this member: " + afterLast(err.Error(), "tls: ")

	case errors.As(err, &dns) && dns.IsNotFound:
		return "cannot resolve the host " + dns.Name
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing listens at " + where
	case errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		return "no answer from " + where + " within a second"
	}
	return afterLast(err.Error(), "upgrade: ")
}

const minuteLayout = "2006-01-02 15:04 UTC"

// isRejected reports whether err means that the other member is running, but rejects this member's certificate or
// credentials.
func isRejected(err error) bool {
	return err != nil && (isAlert(err) || refusedAs(err, api.Forbidden))
}

// isAlert reports whether the other side has refused the TLS handshake.
func isAlert(err error) bool {
	var alert tls.AlertError
	return errors.As(err, &alert) || strings.Contains(err.Error(), "remote error: tls:")
}

func isTimeout(err error) bool {
	var late net.Error
	return errors.As(err, &late) && late.Timeout()
}

// afterLast returns the part of text after the last mark, or all of text if it contains none.
func afterLast(text, mark string) string {
	if i := strings.LastIndex(text, mark); i >= 0 {
		return text[i+len(mark):]
	}
	return text
}

// A wrongMemberError reports that a different member responds at a member's address.
type wrongMemberError struct {
	asked   cluster.Member
	answers string
}

func (e *wrongMemberError) Error() string {
	return fmt.Sprintf("upgrade: at %s, the address of %s, the member %q answers", e.asked.Addr, e.asked.ID, e.answers)
}
