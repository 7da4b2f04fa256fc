package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A ClientConfig says how a Client reaches its servers. Servers is required.
type ClientConfig struct {
	// Servers are the base URLs of servers that share a record, such as
	// "https://10.0.0.11:8092". The one that answered last is asked first. If it does not
	// answer, the others are asked in their order.
	Servers []string

	Prefix string // as Config.Prefix

	// OnlyServers keeps Watch from asking other members of the cluster while none of
	// Servers answers. Without it Watch finds them by the addresses in the status, and
	// sends them the same credentials.
	OnlyServers bool

	// HTTP makes the requests. If nil, it is a client that waits 5 seconds for a
	// connection. Redirects are never followed, because uploads would be lost.
	//
	// A Transport of your own should set ExpectContinueTimeout. Otherwise the body of an
	// upload is sent before the server has said whether it accepts it, and the reason of
	// a refusal may be lost with the connection.
	HTTP *http.Client

	// CAFile is a file with the certificate of the authority that has signed those of the
	// servers, in PEM or DER; "" for the authorities of this machine. It is read again
	// when it has changed. HTTP must then have no Transport, or an *http.Transport.
	CAFile string

	// Auth adds credentials to a request, each time it is sent; nil adds none.
	Auth func(r *http.Request) error

	// Note is sent in headers with each request that changes something. A server with an earlier version ignores it.
	// Its Reason has at most 200 bytes and its LocalUser 64, each on one line. The Note in the options of a call is not sent.
	Note tracking.Note

	// Silent, if not nil, is called when a server has not answered a question for some
	// seconds. next is the server that is then asked as well, or "" if there is none. A
	// request that changes something is sent to one server only, which may take its time:
	// Silent is not called for it.
	Silent func(server, next string)

	// Refresh, if not nil, is called after a 401, and the request is then sent once more.
	// Use it to log in again: a token may not be valid any more after the server has
	// restarted.
	Refresh func(ctx context.Context) error

	Timeout time.Duration // for the answer to a request without upload; one minute if zero

	// Retries is how often a request without upload is sent again if no server answers,
	// or if a proxy says that none does (502, 503, 504). One that changes nothing is also
	// sent again after a 429. It is sent again after 0.2, 0.5, 1, 2 and then every 3
	// seconds. 6 if zero, never if negative.
	Retries int
}

// A Client calls the routes of a Handler. If a server refuses something, the error is an
// *api.Refusal, as if it had been called directly. If no server has answered, it is one
// of kind Unavailable. A Client is safe for concurrent use.
type Client struct {
	servers     []string
	prefix      string // between slashes
	onlyServers bool
	http        *http.Client
	note        tracking.Note
	auth        func(*http.Request) error
	silent      func(server, next string)
	refresh     func(context.Context) error
	timeout     time.Duration
	retries     int
	current     atomic.Int64 // index of the server to ask first
	lastContact atomic.Pointer[contact]
}

// NewClient returns a Client for c. It sends nothing.
func NewClient(c ClientConfig) (*Client, error) {
	if len(c.Servers) == 0 {
		return nil, errors.New("httpapi: new client: no server to ask")
	}
	if err := checkNote(c.Note); err != nil {
		return nil, fmt.Errorf("httpapi: new client: %w", err)
	}
	prefix := strings.TrimRight(cmp.Or(c.Prefix, DefaultPrefix), "/") + "/"
	client := &Client{prefix: prefix, onlyServers: c.OnlyServers, auth: c.Auth, refresh: c.Refresh, silent: c.Silent, note: c.Note,
		timeout: cmp.Or(c.Timeout, time.Minute), retries: max(cmp.Or(c.Retries, 6), 0)}
	for _, s := range c.Servers {
		if err := checkServer(s); err != nil {
			return nil, fmt.Errorf("httpapi: new client: %w", err)
		}
		client.servers = append(client.servers, strings.TrimRight(s, "/")+prefix)
	}
	hc := http.Client{Transport: &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: 5 * time.Second}).DialContext,
		TLSHandshakeTimeout:   5 * time.Second,
		ExpectContinueTimeout: time.Second,
		IdleConnTimeout:       90 * time.Second,
		ForceAttemptHTTP2:     true,
	}}
	if c.HTTP != nil {
		hc = *c.HTTP
	}
	if c.CAFile != "" {
		trusting, err := withCAFile(hc.Transport, c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("httpapi: new client: %w", err)
		}
		hc.Transport = trusting
	}
	hc.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client.http = &hc
	return client, nil
}

// withCAFile has a transport go by the authorities in file.
func withCAFile(t http.RoundTripper, file string) (http.RoundTripper, error) {
	if _, err := certfile.Pool(file); err != nil {
		return nil, err
	}
	base := certfile.Plain(t)
	if base == nil {
		return nil, fmt.Errorf("the Transport is a %T, which has to be told of %s in its own way: %w", t, file, errors.ErrUnsupported)
	}
	return &certfile.Transport{Base: base, File: file}, nil
}

// checkServer says how the address of a server is written, if this is none.
func checkServer(text string) error {
	u, err := url.Parse(text)
	if err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.RawQuery == "" &&
		u.Fragment == "" {
		return nil
	}
	if u, err := url.Parse("https://" + text); err == nil && u.Host != "" && u.RawQuery == "" &&
		!strings.Contains(text, "//") {
		return fmt.Errorf("the address %s has no scheme: write https://%[1]s, or http://%[1]s if it has no certificate", text)
	}
	return fmt.Errorf("%q is not a server address, such as https://127.0.0.1:8092", text)
}

// A request is a request without upload.
type request struct {
	method, path string
	query        url.Values
	header       map[string]string
	body         []byte // JSON
	timeout      time.Duration
	changes      bool // the server does something for it
}

// An response is a reply with a status below 400.
type response struct {
	status int
	header http.Header
	body   []byte
}

// errNoAnswer ends an exchange that took longer than it may.
var errNoAnswer = errors.New("no answer in time")

// exchange sends q to server, twice if the first answer is a 401 that can be
// helped.
func (c *Client) exchange(ctx context.Context, server string, q request) (response, error) {
	a, err := c.once(ctx, server, q)
	if c.refresh == nil || !errors.Is(err, ErrUnauthenticated) {
		return a, err
	}
	if err := c.refresh(ctx); err != nil {
		return response{}, fmt.Errorf("httpapi: get fresh credentials for %s: %w", server, err)
	}
	return c.once(ctx, server, q)
}

func (c *Client) once(ctx context.Context, server string, q request) (response, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, cmp.Or(q.timeout, c.timeout), errNoAnswer)
	defer cancel()
	var body io.Reader
	if q.body != nil {
		body = bytes.NewReader(q.body)
	}
	r, err := http.NewRequestWithContext(ctx, q.method, server+q.path, body)
	if err != nil {
		return response{}, fmt.Errorf("httpapi: %w", err)
	}
	if q.body != nil || q.method == http.MethodPost {
		r.Header.Set("Content-Type", "application/json")
	}
	if q.changes {
		addNote(r.Header, c.note)
	}
	return c.send(r, q.query, q.header)
}

// send sends r and reads the whole reply.
func (c *Client) send(r *http.Request, query url.Values, header map[string]string) (response, error) {
	r.URL.RawQuery = query.Encode()
	r.Header.Set("Accept", "application/json")
	for k, v := range header {
		r.Header.Set(k, v)
	}
	if c.auth != nil {
		if err := c.auth(r); err != nil {
			return response{}, fmt.Errorf("httpapi: credentials for %s: %w", r.URL.Host, err)
		}
	}
	from := r.URL.Scheme + "://" + r.URL.Host
	resp, err := c.http.Do(r)
	if err != nil {
		return response{}, transportError(r.Context(), from, c.proxyFor(r), err)
	}
	defer resp.Body.Close()
	a := response{status: resp.StatusCode, header: resp.Header}
	if a.body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse+1)); err != nil {
		return response{}, transportError(r.Context(), from, c.proxyFor(r), err)
	}
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	isJSON := kind == "application/json"
	switch {
	case a.status >= 400:
		return response{}, decodeError(a.status, a.header, a.body, isJSON, from)
	case a.status >= 300 && a.status != http.StatusNotModified:
		return response{}, redirectError(from, resp.Header.Get("Location"))
	case isJSON && len(a.body) > maxResponse:
		return response{}, notTheAPI("the answer of "+from+" is longer than the %d MiB that this binary reads", maxResponse>>20)
	case !isJSON && a.status != http.StatusNotModified:
		return response{}, notTheAPI("what answers at "+from+" is not the API, but sends %.50q: %s",
			resp.Header.Get("Content-Type"), excerptOf(a.body))
	}
	return a, nil
}

func (a response) decode(v any) error {
	if err := json.Unmarshal(a.body, v); err != nil {
		return &api.Refusal{Kind: api.Unsupported, Reason: ReasonNotTheAPI,
			Message: "the reply of the server cannot be read: " + excerptOf(a.body), Remedy: notTheAPIRemedy, Err: err}
	}
	return nil
}

// temporary reports whether the same request may be answered later.
func temporary(err error) bool {
	var r *api.Refusal
	return errors.As(err, &r) && r.Kind == api.Unavailable && r.Reason != ReasonCertificate
}

// busy reports whether err is a 429, of a server or of a proxy.
func busy(err error) bool {
	var r *api.Refusal
	return errors.As(err, &r) && r.Kind == api.Busy
}

func unreachable(err error) bool {
	var r *api.Refusal
	return errors.As(err, &r) && r.Reason == ReasonUnreachable
}

// backoff is how long to wait after the attempt of this number, counted from 0;
// up to a fifth more or less, so that many clients do not come at once.
func backoff(attempt int) time.Duration {
	steps := [...]time.Duration{200, 500, 1000, 2000, 3000}
	d := steps[min(attempt, len(steps)-1)] * time.Millisecond
	return d*4/5 + rand.N(d*2/5)
}
