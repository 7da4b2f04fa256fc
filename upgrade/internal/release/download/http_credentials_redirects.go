package download

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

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
