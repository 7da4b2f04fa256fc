package restart

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// A responseKind determines how a drain with CloseAfter ends a request.
type responseKind int8

const (
	ordinary    responseKind = iota // it may last DrainBound, and is then cut
	stream                          // it is cut after CloseAfter
	eventStream                     // a stream whose context is cancelled first: its client reconnects after any end
)

const eventStreamType = "text/event-stream"

// asksForEvents reports whether r asks for server-sent events and nothing else, as EventSource does.
func asksForEvents(r *http.Request) bool {
	return r.Method == http.MethodGet && r.Header.Get("Accept") == eventStreamType
}

func mediaType(h http.Header) string {
	name, _, _ := strings.Cut(h.Get("Content-Type"), ";")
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
	return h.Get("Content-Length") != "" || strings.HasPrefix(strings.ToLower(h.Get("Content-Disposition")), "attachment")
}

// A classifier serves one request if CloseAfter is set, and keeps its kind up to date.
type classifier struct {
	next  http.Handler
	t     *tracker
	q     *request
	asked bool // the client asked for server-sent events

	status int
	events bool // the response has begun as an event stream
}

// classify wraps next in a classifier, which detects streaming responses, so that a drain need not wait for them to
// end. For a GET it also returns a copy of r with a context that a drain can cancel.
func (t *tracker) classify(
	q *request, next http.Handler, w http.ResponseWriter, r *http.Request,
) (http.Handler, *http.Request) {
	c := &classifier{next: next, t: t, q: q, asked: q.kind == eventStream}
	if c.asked {
		q.askToReconnect(w.Header())
	}
	if r.Method == http.MethodGet {
		var ctx context.Context
		ctx, q.cancel = context.WithCancelCause(r.Context())
		r = r.WithContext(ctx)
	}
	return c, r
}

// askToReconnect keeps the client of an event stream from sending its next request to this process.
func (q *request) askToReconnect(h http.Header) {
	if q.http1 {
		h.Set("Connection", "close")
	}
}

// ServeHTTP calls the wrapped handler. If a drain cancelled the request as an event stream and the response turns out
// to be something else, it aborts the response, so that the client does not mistake a part for the whole.
func (c *classifier) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.next.ServeHTTP(w, r)
	cancelled := context.Cause(r.Context()) == ErrDraining
	if cancelled && c.status < 300 && !c.events && mediaType(w.Header()) != eventStreamType {
		c.t.resetOnClose()
		panic(http.ErrAbortHandler)
	}
}

// Observe implements traffic.Observer. It classifies the response as ordinary, a stream or an event stream, by its
// headers and whether it was flushed. A drain waits for an ordinary response, closes a stream after CloseAfter, and
// cancels an event stream at once.
func (c *classifier) Observe(status int, h http.Header, flushed bool) {
	kind, name := ordinary, mediaType(h)
	if name == "" && c.asked && flushed {
		name = eventStreamType
	}
	switch {
	case isDownload(h):
	case name == eventStreamType && c.q.method == http.MethodGet:
		if !flushed {
			c.q.askToReconnect(h)
		}
		if c.asked || flushed {
			kind = eventStream
		}
	case flushed && (c.asked || isStreamingType(name)):
		kind = stream
	}
	c.status, c.events = status, kind == eventStream
	c.t.mu.Lock()
	c.q.kind = kind
	c.t.mu.Unlock()
	c.t.s.notify()
}

// endStreams cancels the contexts of the server-sent event streams on t during a drain, if CloseAfter is set, so that
// their clients reconnect to the next binary. Other requests are not cancelled, because a truncated response would look
// complete to its client.
func (t *tracker) endStreams() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for q := t.reqs; q != nil; q = q.next {
		if q.kind == eventStream && q.cancel != nil {
			q.cancel(ErrDraining)
		}
	}
}

// resetOnClose makes Close send a TCP reset if an HTTP/1.0 request is in flight. Its client would take an orderly close
// for the normal end of the response.
func (t *tracker) resetOnClose() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c, ok := t.raw.(interface{ SetLinger(int) error }); ok && t.reqs != nil && t.reqs.unframed {
		_ = c.SetLinger(0) // it fails only on a closed connection
	}
}
