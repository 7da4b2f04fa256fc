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
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A ClientConfig configures a [Client]. Only Servers is required.
type ClientConfig struct {
	// Servers lists the base URLs of members of one cluster, such as "https://10.0.0.11:8092". The server that
	// responded last is tried first, and then the others in order.
	Servers []string

	Prefix string // the API's path prefix, as in [Config.Prefix]; DefaultPrefix if empty

	// OnlyServers restricts [Client.Watch] to Servers. By default, while none of them responds, Watch tries the other
	// members at the addresses in the status, and sends them the same credentials.
	OnlyServers bool

	// HTTP sends the requests. If nil, a client with a 5-second connection timeout is used. Redirects are never
	// followed, because uploads would be lost.
	//
	// A custom Transport should set ExpectContinueTimeout. Otherwise an upload is sent before the server has accepted
	// it, and the reason for a refusal may be lost when the connection closes.
	HTTP *http.Client

	// CAFile names the CA certificate file, in PEM or DER, with which to verify the servers. If empty, the system's CAs
	// are used. The file is reloaded when it changes. With CAFile, the Transport of HTTP must be nil or an
	// *http.Transport.
	CAFile string

	// Auth adds credentials to a request, each time it is sent; nil adds none.
	Auth func(r *http.Request) error

	// Note is an audit note that is sent in the headers of every state-changing request. Its Reason is limited to one
	// line of 200 bytes, and its LocalUser to one line of 64. The Note in a call's options is not sent.
	Note tracking.Note

	// Silent, if not nil, is called when a server has not responded to a read-only request for a few seconds. next is
	// the server that is now also asked, or "" if there is none. It is not called for state-changing requests, which
	// wait for a single server.
	Silent func(server, next string)

	// Refresh, if not nil, is called after a 401 response, and the request is then retried once. Use it to log in
	// again, since a server restart may invalidate a token.
	Refresh func(ctx context.Context) error

	Timeout time.Duration // time limit for each attempt of a request, except uploads; one minute if zero

	// Retries is how many times a request other than an upload is retried if no server responds, or a proxy responds
	// with 502, 503 or 504. Read-only requests are also retried after a 429. The delays are 0.2, 0.5, 1, 2 and then 3
	// seconds. Zero means 6 retries, and a negative value means none.
	Retries int
}

// A Client calls the upgrade API that a [Handler] serves. If a server refuses a request, the error is the
// *upgrade.Refusal that a direct call would return. If no server responds, it is a refusal of kind Unavailable. A
// Client is safe for concurrent use.
type Client struct {
	servers     []string                 // without credentials, so that errors may show them
	users       map[string]*url.Userinfo // the credentials in the configured URLs, by scheme and host
	prefix      string                   // with leading and trailing slashes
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

// NewClient validates c and returns a [Client]. It does not contact any server.
func NewClient(c ClientConfig) (*Client, error) {
	if len(c.Servers) == 0 {
		return nil, errors.New("httpapi: new client: no server to ask")
	}
	if err := checkNote(c.Note); err != nil {
		return nil, fmt.Errorf("httpapi: new client: %w", err)
	}

	prefix := strings.TrimRight(cmp.Or(c.Prefix, DefaultPrefix), "/") + "/"
	client := &Client{
		prefix:      prefix,
		onlyServers: c.OnlyServers,
		auth:        c.Auth,
		refresh:     c.Refresh,
		silent:      c.Silent,
		note:        c.Note,
		timeout:     cmp.Or(c.Timeout, time.Minute),
		retries:     max(cmp.Or(c.Retries, 6), 0),
		users:       map[string]*url.Userinfo{},
	}

	for _, server := range c.Servers {
		u, err := parseServer(server)
		if err != nil {
			return nil, fmt.Errorf("httpapi: new client: %w", err)
		}
		if u.User != nil { // keep the credentials out of the address, which errors quote
			client.users[u.Scheme+"://"+u.Host] = u.User
			u.User = nil
			server = u.String()
		}
		client.servers = append(client.servers, strings.TrimRight(server, "/")+prefix)
	}

	httpClient, err := newHTTPClient(&c)
	if err != nil {
		return nil, fmt.Errorf("httpapi: new client: %w", err)
	}
	client.http = httpClient
	return client, nil
}

// newHTTPClient returns a default client, or a copy of c.HTTP, that trusts c.CAFile and follows no redirects.
func newHTTPClient(c *ClientConfig) (*http.Client, error) {
	client := http.Client{Transport: &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: 5 * time.Second}).DialContext,
		TLSHandshakeTimeout:   5 * time.Second,
		ExpectContinueTimeout: time.Second,
		IdleConnTimeout:       90 * time.Second,
		ForceAttemptHTTP2:     true,
	}}
	if c.HTTP != nil {
		client = *c.HTTP
	}

	if c.CAFile != "" {
		trusting, err := withCAFile(client.Transport, c.CAFile)
		if err != nil {
			return nil, err
		}
		client.Transport = trusting
	}

	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &client, nil
}

// withCAFile returns a transport based on t that trusts the CA certificates in file.
func withCAFile(t http.RoundTripper, file string) (http.RoundTripper, error) {
	if _, err := certfile.Pool(file); err != nil {
		return nil, err
	}
	base := certfile.Underlying(t)
	if base == nil {
		return nil, fmt.Errorf("the Transport is a %T, which has to be told of %s in its own way: %w", t, file, errors.ErrUnsupported)
	}
	return &certfile.Transport{Base: base, File: file}, nil
}

// parseServer parses the URL of a server. Its error shows the expected form, and no credentials.
func parseServer(text string) (*url.URL, error) {
	if secret.IsKey(text) {
		return nil, fmt.Errorf("a server address is needed: %w", secret.ErrKey)
	}

	u, err := url.Parse(text)
	if err == nil && isServerURL(u) {
		return u, nil
	}

	shown := secret.Address(text)
	if lacksOnlyScheme(text) {
		return nil, fmt.Errorf(
			"the address %s has no scheme: write https://%[1]s, or http://%[1]s if it has no certificate", shown)
	}
	return nil, fmt.Errorf("%q is not a server address, such as https://127.0.0.1:8092", shown)
}

// isServerURL reports whether u is an HTTP or HTTPS URL to which the API's paths can be appended.
func isServerURL(u *url.URL) bool {
	if u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	return u.Host != "" && u.RawQuery == "" && u.Fragment == ""
}

// lacksOnlyScheme reports whether text looks like a server's address without its scheme, such as "host:8092".
func lacksOnlyScheme(text string) bool {
	if strings.Contains(text, "//") {
		return false
	}
	u, err := url.Parse("https://" + text)
	return err == nil && u.Host != "" && u.RawQuery == ""
}

// A request describes an API request other than an upload.
type request struct {
	method, path string
	query        url.Values
	header       map[string]string
	body         []byte // JSON
	timeout      time.Duration
	changes      bool // the request changes state on the server
	acceptsStale bool // an error response with a stale status is final
}

// A response is an HTTP response. One with a status of 400 or above comes with an error.
type response struct {
	status int
	header http.Header
	body   []byte
}

// errNoAnswer is the cancellation cause of a request that timed out.
var errNoAnswer = errors.New("no answer in time")

// exchange sends q to server. After a 401, it refreshes the credentials if it can, and retries once.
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

// once sends q to server a single time, with a timeout.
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

// send adds the query, headers and credentials to r, sends it, and reads the whole response. Error statuses, redirects
// and responses that are not JSON are returned as errors.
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
	c.addURLCredentials(r, from)

	resp, err := c.http.Do(r)
	if err != nil {
		return response{}, transportError(r.Context(), from, c.proxyFor(r), err)
	}
	defer resp.Body.Close()

	// Read one byte past the limit, to detect a response that is too long.
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	if err != nil {
		return response{}, transportError(r.Context(), from, c.proxyFor(r), err)
	}
	return checkAPIResponse(response{status: resp.StatusCode, header: resp.Header, body: body}, from)
}

// addURLCredentials authenticates r with the user and password that were in the configured URL of the server at from,
// unless r already has credentials.
func (c *Client) addURLCredentials(r *http.Request, from string) {
	if user := c.users[from]; user != nil && r.Header.Get("Authorization") == "" {
		password, _ := user.Password()
		r.SetBasicAuth(user.Username(), password)
	}
}

// checkAPIResponse returns answer, and an error unless answer is a successful response of the API. from is the
// server's base URL. For a redirect or an unusable body, the returned response is empty.
func checkAPIResponse(answer response, from string) (response, error) {
	contentType := answer.header.Get("Content-Type")
	mediaType, _, _ := mime.ParseMediaType(contentType)
	isJSON := mediaType == "application/json"

	switch {
	case answer.status >= 400:
		return answer, decodeError(answer.status, answer.header, answer.body, isJSON, from)
	case answer.status == http.StatusNotModified: // it has no body to check
		return answer, nil
	case answer.status >= 300:
		return response{}, redirectError(from, answer.header.Get("Location"))
	case !isJSON:
		return response{}, notTheAPI("what answers at "+from+" is not the API, but sends %.50q: %s",
			contentType, excerptOf(answer.body))
	case len(answer.body) > maxResponse:
		return response{}, notTheAPI("the answer of "+from+" is longer than the %d MiB that this binary reads",
			maxResponse>>20)
	}
	return answer, nil
}

func (a response) decode(v any) error {
	if err := json.Unmarshal(a.body, v); err != nil {
		return &api.Refusal{Kind: api.Unsupported, Reason: ReasonNotTheAPI,
			Message: "the reply of the server cannot be read: " + excerptOf(a.body), Remedy: notTheAPIRemedy, Err: err}
	}
	return nil
}

// temporary reports whether a request that failed with err may succeed later.
func temporary(err error) bool {
	var r *api.Refusal
	return errors.As(err, &r) && r.Kind == api.Unavailable && r.Reason != ReasonCertificate
}

// busy reports whether err is a 429 from a server or a proxy.
func busy(err error) bool {
	var r *api.Refusal
	return errors.As(err, &r) && r.Kind == api.Busy
}

// unreachable reports whether err means that the server sent no response, as opposed to an error response.
func unreachable(err error) bool {
	var r *api.Refusal
	return errors.As(err, &r) && r.Reason == ReasonUnreachable
}

// retryDelay returns how long to wait after the given attempt, counted from 0. It adds up to 20% of jitter in either
// direction, so that clients do not all retry at once.
func retryDelay(attempt int) time.Duration {
	steps := [...]time.Duration{200, 500, 1000, 2000, 3000}
	d := steps[min(attempt, len(steps)-1)] * time.Millisecond
	return d*4/5 + rand.N(d*2/5)
}
