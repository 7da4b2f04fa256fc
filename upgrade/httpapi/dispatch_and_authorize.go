package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A Handler is an [http.Handler] that serves the upgrade API. It responds to unknown paths with 404. Use [New] to
// create one.
type Handler struct {
	c         Config
	prefix    string // with a slash at the end
	log       Logger
	origins   http.CrossOriginProtection
	routes    map[string]resource
	uploading chan struct{} // holds one token while an upload is read

	followsMaxArchive bool // Config.MaxUpload is unset

	operators, viewers *readers // callers with RightRun, and without
	checks, checking   slots    // limit the viewers' checks and plans that are accepted and running
}

// A resource holds the endpoints of one path.
type resource struct {
	model, key string // reported in Error
	methods    map[string]endpoint
}

// An endpoint handles one HTTP method of a resource. It returns its response rather than writing it, so that a late
// error can still replace it.
type endpoint struct {
	rights   []Right // all are required
	serve    func(c *call) (reply, error)
	altRight Right // if set, accepted instead of rights

	inputs  *inputs // if nil, unknown inputs are ignored
	changes bool    // the request changes state, and accepts an audit note
}

// serve validates the request's inputs and audit note as e requires, and then calls e's handler.
func (h *Handler) serve(c *call, e endpoint) (reply, error) {
	if e.inputs != nil {
		if err := h.rejectUnknownInputs(c, *e.inputs); err != nil {
			return reply{}, err
		}
	}
	if e.changes {
		return serveWithNote(c, e.serve)
	}
	return e.serve(c)
}

// A call holds the state of one request.
type call struct {
	w          http.ResponseWriter
	r          *http.Request
	path       string // without the prefix
	by         string // principal
	note       tracking.Note
	statusView bool  // the caller requested view 2, as Client does
	body       *body // nil unless the request body is being read
}

// A reply is a response that has not been written yet.
type reply struct {
	status int
	body   []byte
	header map[string]string // in addition to the common headers
	flush  bool              // flush before the handler returns
	send   *streamBody       // if not nil, sent instead of body
	read   *body             // the request body's reader; nil if it was not read
}

// ServeHTTP authorizes and serves one request to the upgrade API.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	traffic.Ignore(r.Context()) // canary analysis judges only the application's requests
	if h.forBrowser(w, r) {
		return
	}
	rep := h.dispatch(w, r)
	h.write(w, r, rep)
	linger(w, r, rep.read)
}

// dispatch routes, authorizes and serves r, and returns the response. Errors and panics become error responses.
func (h *Handler) dispatch(w http.ResponseWriter, r *http.Request) (rep reply) {
	path, hasPrefix := strings.CutPrefix(r.URL.Path, h.prefix)
	res := h.resource(path)

	defer func() {
		if v := recover(); v != nil {
			rep = h.refuse(res, h.errorForPanic(r, v))
		}
	}()

	// Find the endpoint.
	if !hasPrefix || res.methods == nil {
		return h.refuse(res, &api.Refusal{Kind: api.NotFound, Reason: ReasonNoSuchPath,
			Message: fmt.Sprintf("nothing is served at %s", strconv.Quote(r.URL.Path)), Remedy: readDocs})
	}
	target, ok := res.endpointFor(r.Method)
	if !ok {
		rep := h.refuse(res, &api.Refusal{Kind: api.Unsupported, Reason: ReasonMethodNotAllowed,
			Message: fmt.Sprintf("%s is not allowed here", strconv.Quote(r.Method)), Remedy: "Use " + res.allow() + "."})
		rep.header["Allow"] = res.allow()
		return rep
	}

	if err := h.permit(r, target); err != nil {
		h.log.Warn("upgrade API: refused", "method", r.Method, "path", r.URL.Path, "remote", r.RemoteAddr, "error", err)
		return h.refuse(res, err)
	}

	c := &call{w: w, r: r, path: path, by: h.principal(r)}
	rep, err := h.serve(c, target)
	if err != nil {
		rep = h.refuse(res, h.errorFor(r, err))
		h.logFailure(r, rep.status, err)
	}
	rep.read = c.body // ServeHTTP needs the reader to discard any unread rest of the request body
	return rep
}

// errorForPanic logs the value v of a panic that occurred while r was served, and returns the error for the client. It
// panics again if v is net/http's signal to abort the connection.
func (h *Handler) errorForPanic(r *http.Request, v any) error {
	if v == http.ErrAbortHandler { //nolint:errorlint // it is compared so by net/http
		panic(v)
	}
	h.log.Error("upgrade API: panic",
		"method", r.Method, "path", r.URL.Path, "panic", v, "stack", string(debug.Stack()))
	return errors.New("the server met an error in its own code; its log has the details")
}

// endpointFor returns the endpoint that serves an HTTP method. The endpoint for GET serves HEAD too.
func (res resource) endpointFor(method string) (endpoint, bool) {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	target, ok := res.methods[method]
	return target, ok
}

// logFailure logs the error with which an endpoint failed, unless it is routine or merely a refused read.
func (h *Handler) logFailure(r *http.Request, status int, err error) {
	if isRoutine(err) {
		return
	}

	if status >= http.StatusInternalServerError {
		h.log.Error("upgrade API: failed", "method", r.Method, "path", r.URL.Path, "status", status, "error", err)
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.log.Info("upgrade API: refused", "method", r.Method, "path", r.URL.Path, "status", status, "error", err)
	}
}

// isRoutine reports whether the refusal err is not worth a line in the log. A caller that waits for a drain gets several
// a second, for hours, and other members get them at every orderly shutdown.
func isRoutine(err error) bool {
	no := refusalOf(err)
	if no == nil {
		return false
	}
	return no.Reason == reasons.DrainPending || no.Reason == reasons.Drained || no.Reason == reasons.ServerEnds
}

// permit returns a refusal unless the caller of r has the permissions that e requires. It rejects cross-origin requests
// first, because browsers attach the operator's credentials to them.
func (h *Handler) permit(r *http.Request, e endpoint) error {
	if err := h.origins.Check(r); err != nil {
		return &api.Refusal{Kind: api.Forbidden, Reason: ReasonCrossOrigin,
			Message: "a page of another site asked for this", Err: err,
			Remedy: "Ask from a page of this server, or without a browser. A proxy must forward the Host header with its " +
				"port (nginx: proxy_set_header Host $http_host), or the server must list the page's origin in Origins."}
	}

	for _, right := range e.rights {
		if err := h.requireRight(r, right, e.altRight); err != nil {
			return err
		}
	}
	return nil
}

// requireRight returns a refusal unless the caller of r has the permission right, or else alternative, which may be "".
// The alternative is not tried for a caller that is not authenticated.
func (h *Handler) requireRight(r *http.Request, right, alternative Right) error {
	err := h.c.Authorize(r, right)
	remedy := fmt.Sprintf("Ask for the permission %q.", right)
	if err != nil && alternative != "" && !errors.Is(err, ErrUnauthenticated) {
		err = h.c.Authorize(r, alternative)
		remedy = fmt.Sprintf("Ask for the permission %q or %q.", right, alternative)
	}
	if err != nil {
		return authorizationRefusal(err, remedy)
	}
	return nil
}

// authorizationRefusal converts an error from Config.Authorize to a refusal. remedy applies to a missing permission.
func authorizationRefusal(err error, remedy string) *api.Refusal {
	if errors.Is(err, ErrUnauthenticated) {
		return &api.Refusal{Kind: api.Forbidden, Reason: ReasonUnauthenticated,
			Message: strings.TrimSuffix(err.Error(), ": "+ErrUnauthenticated.Error()),
			Remedy:  "Send valid credentials; the token may have expired."}
	}

	if own, ok := errors.AsType[*api.Refusal](err); ok {
		return own
	}
	return &api.Refusal{Kind: api.Forbidden, Reason: ReasonForbidden, Message: err.Error(), Remedy: remedy}
}

// principal returns the caller's name from Config.Principal, or else its network address.
func (h *Handler) principal(r *http.Request) string {
	if h.c.Principal != nil {
		return h.c.Principal(r)
	}
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		return host
	}
	return r.RemoteAddr
}

// refuse returns the reply for an error about res.
func (h *Handler) refuse(res resource, err error) reply {
	e := encodeError(res.model, res.key, err)
	rep := jsonReply(e.Code, e)
	switch e.Code {
	case http.StatusUnauthorized:
		rep.header["WWW-Authenticate"] = h.c.Challenge
	case http.StatusTooManyRequests:
		rep.header["Retry-After"] = retryAfter(e.Until)
	}
	return rep
}

// retryAfter returns the Retry-After value (RFC 9110, 10.2.3) for until: 1 to 3600 seconds, or 5 if until is zero.
func retryAfter(until time.Time) string {
	seconds := 5.0
	if !until.IsZero() {
		seconds = min(max(math.Ceil(time.Until(until).Seconds()), 1), 3600)
	}
	return strconv.Itoa(int(seconds))
}

func jsonReply(status int, v any) reply {
	body, err := json.Marshal(v)
	if err != nil { // all response types can be encoded
		panic(fmt.Errorf("httpapi: encode %T: %w", v, err))
	}
	return reply{status: status, body: append(body, '\n'), header: map[string]string{}}
}

func emptyReply(status int) reply {
	return reply{status: status, header: map[string]string{}, flush: true}
}

// write sends rep with the headers that all responses share.
func (h *Handler) write(w http.ResponseWriter, r *http.Request, rep reply) {
	length := int64(len(rep.body))
	if rep.send != nil {
		defer rep.send.close()
		length = rep.send.size
	}

	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	for k, v := range rep.header {
		header.Set(k, v)
	}
	switch rep.status {
	case http.StatusNoContent: // must have no Content-Length
	case http.StatusNotModified:
		keepContentTypeIn304(header, r)
	default:
		header.Set("Content-Length", strconv.FormatInt(length, 10))
	}
	w.WriteHeader(rep.status)

	// A reply has either a stream (rep.send) or bytes in memory (rep.body). A HEAD request gets neither.
	if r.Method != http.MethodHead && rep.send != nil {
		h.stream(w, r, rep.send)
	}
	if r.Method != http.MethodHead && len(rep.body) > 0 {
		if _, err := w.Write(rep.body); err != nil {
			h.log.Debug("upgrade API: reply not delivered", "path", r.URL.Path, "error", err)
			return
		}
	}

	if rep.flush {
		if err := http.NewResponseController(w).Flush(); err != nil {
			h.log.Debug("upgrade API: reply not flushed", "path", r.URL.Path, "error", err)
		}
	}
}

// keepContentTypeIn304 makes a 304 response to r keep its Content-Type. In HTTP/1, net/http strips that header, but
// only under its canonical name.
func keepContentTypeIn304(header http.Header, r *http.Request) {
	if r.ProtoMajor < 2 {
		header.Del("Content-Type")
		header["content-type"] = []string{"application/json"}
	}
}
