package restart

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A responseKind determines how a drain ends a request.
type responseKind int8

const (
	ordinary    responseKind = iota // with CloseAfter, it may last DrainBound, and is then cut
	stream                          // with CloseAfter, it is cut after that time
	eventStream                     // a stream that is cancelled and then closed: its client reconnects after any end
)

const eventStreamType = "text/event-stream"

// asksForEvents reports whether r asks for server-sent events and nothing else, as EventSource does.
func asksForEvents(r *http.Request) bool {
	return r.Method == http.MethodGet && traffic.FirstValue(r.Header, "Accept") == eventStreamType
}

func mediaType(h http.Header) string {
	name, _, _ := strings.Cut(traffic.FirstValue(h, "Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(name))
}

// isStreamingType reports whether name is the media type of a stream. It excludes gRPC, whose unary calls are flushed
// too.
func isStreamingType(name string) bool {
	return slices.Contains([]string{
		eventStreamType, "application/x-ndjson", "application/ndjson", "application/jsonl", "application/json-seq",
		"application/stream+json", "application/x-json-stream", "multipart/x-mixed-replace",
	}, name)
}

// isDownload reports whether the headers describe a finite response, which the client needs in full.
func isDownload(h http.Header) bool {
	if traffic.FirstValue(h, "Content-Length") != "" {
		return true
	}
	disposition := traffic.FirstValue(h, "Content-Disposition")
	return disposition != "" && strings.HasPrefix(strings.ToLower(disposition), "attachment")
}

// A classifier serves one request, and keeps its kind and its progress up to date.
type classifier struct {
	request
	handler http.Handler
	t       *tracker
	routed  *http.Request // the request on which a router sets its Pattern
	asked   bool          // the client asked for server-sent events

	status   int
	events   bool // the response has begun as an event stream
	withheld bool // the response would end an EventSource for good, and is not sent
}

// classify wraps the next handler of h in a classifier for r, which detects streaming responses, so that a drain need
// not wait for them to end. It gives a GET a context that a drain can cancel.
func (t *tracker) classify(h *handler, w http.ResponseWriter, r *http.Request) *classifier {
	c := &classifier{handler: h.next, t: t, asked: asksForEvents(r)}
	c.target = target{method: r.Method, host: r.Host, path: r.URL.Path, rawPath: r.URL.RawPath, mux: h.mux}
	c.since = time.Now()
	c.writer = w
	c.http1 = r.ProtoMajor < 2
	c.unframed = !r.ProtoAtLeast(1, 1)
	c.uploadSize = r.ContentLength

	if r.Method == http.MethodGet && t.s.config().CloseAfter != Never {
		c.ctx.Context = r.Context()
		*r = *r.WithContext(&c.ctx) // in place, so that an outer handler sees the Pattern that a ServeMux sets
	}
	if c.asked {
		c.kind = eventStream
		c.askToReconnect(w.Header())
	}
	return c
}

// asHandler returns the handler that serves c's request. If the application has turned the meter off, its handlers get
// the real ResponseWriter, so only the connection shows their progress. CloseAfter cannot do without the wrapper.
func (c *classifier) asHandler() http.Handler {
	s := c.t.s
	if s.meter.Disabled() && s.config().CloseAfter <= 0 {
		c.unobserved = true
		return http.HandlerFunc(c.ServeHTTP) // hides the methods of traffic.Observer
	}
	return c
}

// askToReconnect keeps the client of an event stream from sending its next request to this process.
func (q *request) askToReconnect(h http.Header) {
	if q.http1 && q.ctx.cancelable() {
		h.Set("Connection", "close")
	}
}

// ServeHTTP calls the wrapped handler. If a restart has interrupted a request for events, and the response turns out to
// be something else, it aborts the response. An EventSource reconnects after a network error, but never after such a
// response. Any other client might mistake a part for the whole.
func (c *classifier) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.routed = r
	c.handler.ServeHTTP(w, r)
	c.completed = r.Context().Err() == nil

	if !c.withheld && !c.interrupted() {
		return
	}
	endsAsEvents := c.events || mediaType(w.Header()) == eventStreamType
	if c.withheld || !endsAsEvents {
		c.t.resetOnClose()
		panic(http.ErrAbortHandler)
	}
}

// interrupted reports whether a restart or shutdown may have made the handler of an event stream give up, through its
// context, Draining, or a resource that has been closed.
func (c *classifier) interrupted() bool {
	return c.cancelled.Load() || (c.asked && c.t.s.paused.Load())
}

// Observe implements traffic.Observer. It classifies the response as ordinary, a stream or an event stream, by its
// headers and whether it was flushed. A drain waits for an ordinary response, closes a stream after CloseAfter, and
// cancels an event stream at once.
func (c *classifier) Observe(status int, h http.Header, flushed bool) {
	// The first flush makes the classification final. Only the handler's goroutine changes this field.
	if c.flushed {
		return
	}

	// The handler may flush its error, so waiting until it returns would be too late.
	if c.status == 0 && status != http.StatusOK && c.interrupted() {
		c.withheld = true
		c.failWrites()
	}

	kind := c.classifyResponse(h, flushed)
	c.status = status
	c.events = kind == eventStream

	c.t.mu.Lock()
	c.kind = kind
	c.pattern = c.routed.Pattern
	c.noteResponse(c.t, h, flushed)
	c.t.mu.Unlock()
	c.t.s.notify()
}

// classifyResponse returns the kind of a response with the header h. If the response has server-sent events and is not
// flushed yet, it also passes h to askToReconnect.
func (c *classifier) classifyResponse(h http.Header, flushed bool) responseKind {
	contentType := mediaType(h)

	// c.asked means that the client has asked for server-sent events. If a flushed response has no type, assume that
	// the client gets them.
	if contentType == "" && c.asked && flushed {
		contentType = eventStreamType
	}
	if isDownload(h) {
		return ordinary // the client needs a download in full, even if it is flushed
	}

	// A client reconnects to an event stream after any end. Only a GET qualifies, as that is what EventSource sends.
	if contentType == eventStreamType && c.method == http.MethodGet {
		if flushed {
			return eventStream
		}
		return c.classifyUnflushedEvents(h)
	}

	// Any other response is a stream only once it is flushed, and only if the client or its type suggests that.
	if flushed && (c.asked || isStreamingType(contentType)) {
		return stream
	}
	return ordinary
}

// classifyUnflushedEvents returns the kind of a response with server-sent events that is not flushed yet: it is a
// stream only if the client has asked for events. Its header h can still be changed, and is passed to askToReconnect.
func (c *classifier) classifyUnflushedEvents(h http.Header) responseKind {
	c.askToReconnect(h)
	if c.asked {
		return eventStream
	}
	return ordinary
}

// endStreams cancels the contexts of the server-sent event streams on t during a drain, so that their clients reconnect
// to the next binary. Other requests are not cancelled, because a truncated response would look complete to its client.
func (t *tracker) endStreams() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if q.kind == eventStream && q.ctx.cancelable() {
			q.cancelled.Store(true)
			q.ctx.cancelForDrain()
		}
	}
}

// onlyEventStreams reports whether t has requests, and all of them are event streams.
func (t *tracker) onlyEventStreams() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if q.kind != eventStream {
			return false
		}
	}
	return t.reqs != nil
}

// resetOnClose makes Close send a TCP reset if an HTTP/1.0 request is in flight. Its client would take an orderly close
// for the normal end of the response.
func (t *tracker) resetOnClose() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resetOnCloseLocked()
}

func (t *tracker) resetOnCloseLocked() {
	if c, ok := t.raw.(interface{ SetLinger(int) error }); ok && t.reqs != nil && t.reqs.unframed {
		_ = c.SetLinger(0) // it fails only on a closed connection
	}
}
