package download

import (
	"bufio"
	"compress/gzip"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	idleTimeout   = time.Minute    // a request fails after this long without data
	maxRetryAfter = 24 * time.Hour // a longer Retry-After is capped
	maxRedirects  = 10
)

var errIdle = fmt.Errorf("no data received for %v", idleTimeout)

// A sourceError is a failure that an immediate retry would not fix.
type sourceError struct {
	err     error
	remedy  string
	retryAt time.Time // from the Retry-After header; zero if there was none
	missing bool      // the source does not have the file, or denies access to it
}

func (f *sourceError) Error() string { return f.err.Error() }
func (f *sourceError) Unwrap() error { return f.err }

// A webClient makes the HTTP requests of one Source, and obeys Retry-After.
type webClient struct {
	client http.Client
	next   http.RoundTripper

	mu   sync.Mutex
	busy map[string]*sourceError // the last response with Retry-After, by origin
}

// newWebClient returns a client that sends credentials only to origin. It ignores the timeout and redirect policy of
// o.Client.
func newWebClient(origin *url.URL, o Options) *webClient {
	w := &webClient{busy: map[string]*sourceError{}}
	if o.Client != nil {
		w.client = *o.Client
	}
	next := w.client.Transport
	if next == nil {
		next = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, ForceAttemptHTTP2: true}
	}
	w.client.Timeout = 0
	w.client.CheckRedirect = checkRedirect
	w.client.Transport = w
	w.next = authorizer{next: next, origin: origin, token: newTokenFile(o.TokenFile)}
	return w
}

// RoundTrip sends nothing to an origin that has asked for a delay, even after a redirect.
func (w *webClient) RoundTrip(r *http.Request) (*http.Response, error) {
	w.mu.Lock()
	busy := w.busy[originOf(r.URL)]
	w.mu.Unlock()
	if busy != nil && time.Now().Before(busy.retryAt) {
		return nil, busy
	}
	resp, err := w.next.RoundTrip(r)
	if err == nil {
		resp.Request = r // a custom transport may not set it
	}
	return resp, err
}

// checkRedirect refuses redirect loops and redirects from https to another scheme.
func checkRedirect(r *http.Request, via []*http.Request) error {
	r.Header.Del("Referer") // it would leak the query
	switch {
	case len(via) >= maxRedirects:
		return &sourceError{err: errors.New("it redirects in a loop")}
	case via[len(via)-1].URL.Scheme == "https" && r.URL.Scheme != "https":
		return &sourceError{err: fmt.Errorf("it redirects from https to %s", redactURL(r.URL)), remedy: "have it redirect to https"}
	}
	return nil
}

// An authorizer adds the credentials to the requests that go to the origin of the feed.
type authorizer struct {
	next   http.RoundTripper
	origin *url.URL
	token  tokenFile
}

// RoundTrip sends r, and adds the feed's credentials only if r goes to the feed's own scheme, host and port.
func (a authorizer) RoundTrip(r *http.Request) (*http.Response, error) {
	if originOf(r.URL) != originOf(a.origin) {
		return a.next.RoundTrip(r)
	}
	r = r.Clone(r.Context())
	if user := a.origin.User; user != nil {
		password, _ := user.Password()
		r.SetBasicAuth(user.Username(), password)
	}
	if a.token.given != "" {
		token, err := a.token.read()
		if err != nil {
			return nil, &sourceError{err: err, remedy: "put only the token in that file, and make it readable by the server"}
		}
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return a.next.RoundTrip(r)
}

// originOf returns the scheme, host and port of u in a normalized form, for comparisons.
func originOf(u *url.URL) string {
	port := u.Port()
	if port == "" {
		switch u.Scheme {
		case "http":
			port = "80"
		case "https":
			port = "443"
		}
	}
	return u.Scheme + " " + strings.ToLower(u.Hostname()) + " " + port
}

// redactURL formats u without its user information, query and fragment, which may contain secrets.
func redactURL(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

// get sends a GET request for u with the non-empty values of header. The request is cancelled if no data arrives for
// idleTimeout. The caller must close the response.
func (w *webClient) get(ctx context.Context, u *url.URL, header http.Header) (*response, error) {
	body := &idleTimeoutBody{}
	body.ctx, body.cancel = context.WithCancelCause(ctx)
	body.timer = time.AfterFunc(idleTimeout, func() { body.cancel(errIdle) })
	fail := func(err error) (*response, error) {
		body.Close()
		return nil, err
	}

	req, err := newGetRequest(body.ctx, u, header)
	if err != nil {
		return fail(body.explain(err))
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return fail(body.explain(err))
	}
	body.body = resp.Body

	content, err := w.parseResponse(req, resp)
	if err != nil {
		return fail(err)
	}
	content.ReadCloser = body

	if strings.EqualFold(resp.Header.Get("Content-Encoding"), "gzip") {
		if err := content.decompress(); err != nil {
			return fail(err)
		}
	}
	return content, nil
}

// newGetRequest returns a request for u with the non-empty values of header. It leaves out the credentials in u: only
// the authorizer adds those.
func newGetRequest(ctx context.Context, u *url.URL, header http.Header) (*http.Request, error) {
	anonymous := *u
	anonymous.User = nil
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, anonymous.String(), nil)
	if err != nil {
		return nil, err
	}

	req.Header.Set("User-Agent", "leaderlast")
	for name := range header {
		if value := header.Get(name); value != "" {
			req.Header.Set(name, value)
		}
	}
	return req, nil
}

// decompress undoes Content-Encoding: gzip. An object store sends that for a file that was uploaded with it, whatever
// the request accepts, and even if the file is not compressed. Its ranges count compressed bytes.
func (r *response) decompress() (err error) {
	if r.offset > 0 {
		return errRange
	}
	body := bufio.NewReader(r.ReadCloser)
	plain := io.Reader(body)
	if magic, _ := body.Peek(2); string(magic) == "\x1f\x8b" {
		plain, err = gzip.NewReader(body)
		r.size = -1
	}
	r.ReadCloser = readCloser{plain, r.ReadCloser}
	return err
}

// parseResponse interprets the status and headers of resp, the response to r. It returns the offset, size and ETag of
// the content, without the body. For an error status it also remembers any Retry-After delay.
func (w *webClient) parseResponse(r *http.Request, resp *http.Response) (*response, error) {
	got := &response{size: resp.ContentLength, etag: resp.Header.Get("ETag")}
	if age, err := strconv.ParseUint(resp.Header.Get("Age"), 10, 32); err == nil {
		got.age = time.Duration(age) * time.Second
	}

	switch resp.StatusCode {
	case http.StatusOK, http.StatusNonAuthoritativeInfo:
		return got, nil

	case http.StatusNotModified:
		// This status is valid only for a conditional request. Otherwise it is reported as an error below.
		if r.Header.Get("If-None-Match") != "" {
			got.unchanged = true
			return got, nil
		}

	case http.StatusPartialContent:
		var last int64
		part := strings.Replace(resp.Header.Get("Content-Range"), "/*", "/-1", 1) // the size may be unknown
		if _, err := fmt.Sscanf(part, "bytes %d-%d/%d", &got.offset, &last, &got.size); err != nil {
			return nil, errRange
		}
		return got, nil

	case http.StatusRequestedRangeNotSatisfiable:
		return nil, errRange
	}
	return nil, w.statusError(resp)
}

// statusError returns the error for a response without content. That is a *sourceError, unless an immediate retry may
// succeed. If the response asks for a delay, statusError remembers that for its origin.
func (w *webClient) statusError(resp *http.Response) error {
	code := resp.StatusCode
	err := fmt.Errorf("the response is %d %s", code, http.StatusText(code))

	if at := retryAt(resp.Header.Get("Retry-After")); !at.IsZero() {
		busy := &sourceError{err: err, retryAt: at, remedy: "wait: the source has requested a delay"}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.busy[originOf(resp.Request.URL)] = busy
		return busy
	}

	temporary := code >= 500 || code == http.StatusTooManyRequests || code == http.StatusRequestTimeout
	if temporary {
		return err
	}

	failure := &sourceError{err: err}
	switch code {
	case http.StatusUnauthorized, http.StatusForbidden:
		// A bucket returns 403 for a missing file.
		failure.missing = true
		failure.remedy = "check that it exists and that the token is right"
	case http.StatusNotFound, http.StatusGone:
		failure.missing = true
		failure.remedy = "make sure that the address is right, and that the file was uploaded"
	}
	return failure
}

// errRange means that the source did not return the requested byte range.
var errRange = errors.New("it returned a different byte range than requested")

// retryAt parses a Retry-After header, which holds seconds or a date (RFC 9110, 10.2.3), and caps the delay at
// maxRetryAfter. It returns the zero time for any other value.
func retryAt(header string) time.Time {
	now := time.Now()
	if seconds, err := strconv.ParseUint(header, 10, 64); err == nil {
		return now.Add(time.Duration(min(seconds, uint64(maxRetryAfter/time.Second))) * time.Second)
	}
	if at, err := http.ParseTime(header); err == nil {
		return now.Add(min(at.Sub(now), maxRetryAfter))
	}
	return time.Time{}
}

// An idleTimeoutBody is a response body that cancels its request if no data arrives for idleTimeout.
type idleTimeoutBody struct {
	body   io.ReadCloser // nil until the response arrives
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

// Read reads from the body, and restarts the timer that cancels an idle download.
func (b *idleTimeoutBody) Read(p []byte) (int, error) {
	b.timer.Reset(idleTimeout)
	n, err := b.body.Read(p)
	if err != nil && err != io.EOF {
		err = b.explain(err)
	}
	return n, err
}

// explain returns the underlying cause of a request error, without the URL, which may contain secrets. It adds a remedy
// to certificate errors.
func (b *idleTimeoutBody) explain(err error) error {
	if b.ctx.Err() != nil {
		return context.Cause(b.ctx)
	}
	var request *url.Error
	if errors.As(err, &request) {
		err = request.Err
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return &sourceError{err: err, remedy: "if it uses a private CA, set SSL_CERT_FILE to the CA certificate file"}
	}
	return err
}

func (b *idleTimeoutBody) Close() error {
	b.timer.Stop()
	b.cancel(nil)
	if b.body == nil {
		return nil
	}
	return b.body.Close()
}
