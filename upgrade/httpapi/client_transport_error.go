package httpapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A cause wraps a network error, and replaces its text with a short explanation.
type cause struct {
	text string
	err  error
}

func (c *cause) Error() string { return c.text }
func (c *cause) Unwrap() error { return c.err }

// proxyFor returns the host of the proxy that r goes through, or "" if there is none.
func (c *Client) proxyFor(r *http.Request) string {
	t := certfile.Underlying(c.http.Transport)
	if t == nil || t.Proxy == nil {
		return ""
	}
	u, err := t.Proxy(r)
	if err != nil || u == nil {
		return ""
	}
	return u.Host
}

// transportError returns the error for a request to the server at from that got no response. via is the proxy, if any.
func transportError(ctx context.Context, from, via string, err error) error {
	// If ctx has ended, either the caller has given up, or the client's own timeout, errNoAnswer, has expired.
	if ended := context.Cause(ctx); ended != nil {
		if !errors.Is(ended, errNoAnswer) {
			return fmt.Errorf("httpapi: ask %s: %w", from, ended)
		}
		err = ended // the timeout is reported as an unreachable server
	}
	if other, ok := otherScheme(from, err); ok {
		return wrongSchemeError(from, other, err)
	}
	return refuseUnreachable(from, via, err)
}

// refuseUnreachable returns a refusal that explains err, the network or certificate error of a request to the server at
// from. via is the proxy, if any.
func refuseUnreachable(from, via string, err error) error {
	refusal := &api.Refusal{Kind: api.Unavailable, Reason: ReasonUnreachable, Message: "no answer from " + from}
	explained := &cause{err: err} // err, with a plain text for the operator
	if certErr, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		refusal.Reason = ReasonCertificate // asking again does not help
		refusal.Message = "the certificate of " + from + " is not trusted"
		explained.text, refusal.Remedy = certificateFault(certErr.Err)
	} else {
		explained.text, refusal.Remedy = explainNetError(err)
	}

	if via != "" {
		explained.text = "through the proxy " + via + ", " + explained.text
		refusal.Remedy = "Check that this proxy runs and leads there, or name the server in NO_PROXY."
	}
	refusal.Err = explained
	return refusal
}

// explainNetError returns a plain description of a network error, and a remedy.
func explainNetError(err error) (why, remedy string) {
	const runs = "Check the address, and that the server runs."
	var (
		dnsErr *net.DNSError
		urlErr *url.Error
		netErr net.Error
	)

	switch {
	case errors.As(err, &dnsErr) && dnsErr.IsNotFound:
		return "the name " + dnsErr.Name + " is not known", "Check the name, or give the address itself."
	case errors.Is(err, syscall.ECONNREFUSED):
		return "the connection was refused", runs
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "the host is unreachable", "Check the address, and the network."
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, io.EOF),
		errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection was closed before a reply came", runs
	case errors.Is(err, errNoAnswer):
		return err.Error(), runs
	case errors.As(err, &netErr) && netErr.Timeout():
		return "the request timed out", "Check the address, that the server runs, and that no firewall is in between."
	case errors.As(err, &urlErr):
		return urlErr.Err.Error(), runs // without the method and URL
	}
	return err.Error(), runs
}

// certificateFault returns a plain description of a certificate verification error, and a remedy.
func certificateFault(err error) (why, remedy string) {
	var (
		unknown x509.UnknownAuthorityError
		name    x509.HostnameError
		invalid x509.CertificateInvalidError
	)
	switch {
	case errors.As(err, &unknown):
		return "it is signed by an unknown CA",
			"Set the CA certificate file in the environment: SSL_CERT_FILE=ca.pem."
	case errors.As(err, &name):
		return strings.TrimPrefix(err.Error(), "x509: "), "Use a name or address that the certificate has."
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil:
		if time.Now().Before(invalid.Cert.NotBefore) {
			return "it is valid from " + invalid.Cert.NotBefore.UTC().Format(time.RFC3339),
				"Set the clock of this machine."
		}
		return "it has expired on " + invalid.Cert.NotAfter.UTC().Format(time.RFC3339), "Renew it on the server."
	}
	return strings.TrimPrefix(err.Error(), "x509: "), "Give the server a certificate that is valid."
}

// otherScheme reports whether err shows that an HTTPS request reached a plain HTTP server, and returns the scheme to
// use.
func otherScheme(from string, err error) (scheme string, ok bool) {
	var record tls.RecordHeaderError
	other := errors.Is(err, http.ErrSchemeMismatch) || errors.As(err, &record)
	return "http", other && strings.HasPrefix(from, "https://")
}

// wrongSchemeError returns the error for the URL from, whose server expects scheme instead.
func wrongSchemeError(from, scheme string, err error) error {
	asked, host, _ := strings.Cut(from, "://")
	return &api.Refusal{Kind: api.Unsupported, Reason: ReasonScheme, Err: err,
		Message: host + " speaks " + strings.ToUpper(scheme) + ", not " + strings.ToUpper(asked),
		Remedy:  "Write " + scheme + "://" + host + "."}
}
