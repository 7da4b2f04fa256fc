package traffic

import "net/http"

// This file detects a body that the handler has written, and that stays in the buffers of net/http.

const (
	// connectionBuffer is the size of the last buffer of a response, in both HTTP/1 and HTTP/2. A body of up to this
	// size does not reach the client without a flush.
	connectionBuffer = 4 << 10

	// eventBuffer is that size for an event stream over HTTP/1, which sends its buffer when that is full, and keeps the
	// rest of a write that does not fill it again. A client cannot use an event without its end. The constant leaves
	// space for the header.
	eventBuffer = 2*connectionBuffer - 512

	// minUnbuffered is the smallest body of which ReadFrom sends a part without a flush, unless the connection has TLS.
	minUnbuffered = 512

	// gzipHeaderBytes is the size of a gzip header without optional fields.
	gzipHeaderBytes = 10

	// maxHeldSeconds is how long an open stream still works while all of its body waits for a flush.
	maxHeldSeconds = 5
)

// willWrite records that the handler is about to write n bytes. It comes before the write, which may block for long.
func (c *call) willWrite(n int) {
	if c.sent || n == 0 {
		return
	}
	if c.overflows(c.written + int64(n)) {
		c.markSent()
		return
	}
	if c.streams() {
		c.markHeld()
	}
}

// willFlush records that the handler is about to flush what it has written.
func (c *call) willFlush() {
	if c.sent || c.written == 0 {
		return
	}

	// A gzip writer passes on its header with the first write, and keeps the data until it is flushed itself.
	onlyGzipHeader := c.written == gzipHeaderBytes && FirstValue(c.header, "Content-Encoding") == "gzip"
	if onlyGzipHeader && c.streams() {
		c.markHeld()
		return
	}
	c.markSent()
}

// copied records that ReadFrom has returned, and that c.written includes its bytes.
func (c *call) copied() {
	flushed := c.request.TLS == nil && c.written >= minUnbuffered
	if flushed || c.overflows(c.written) {
		c.markSent()
	}
}

// overflows reports whether net/http may send a usable part of a body of that size without a flush.
func (c *call) overflows(size int64) bool {
	if size <= connectionBuffer {
		return false
	}
	if c.request.ProtoMajor == 1 && isEventStream(c.header) {
		return size > eventBuffer
	}
	return true
}

// markHeld records that a stream has written, and has sent none of its body.
func (c *call) markHeld() {
	if c.held || !c.hasWholeBody() {
		return
	}

	// A stream that writes only after its client has left was idle.
	if c.ctx.Err() != nil {
		return
	}
	c.held = true
	c.addHeld(1)
}

// markSent records that a part of the body may have left the buffers. Later parts are not tracked, because a good
// stream may hold back a separator, or the start of its next message, for any time.
func (c *call) markSent() {
	c.sent = true
	if c.held {
		c.held = false
		c.addHeld(-1)
	}
}

// addHeld changes the number of streams that wait for a flush, in the cohorts of this one.
func (c *call) addHeld(n int64) {
	for _, cohort := range c.cohorts {
		if cohort != nil {
			cohort.held.Add(n)
		}
	}
}

// neverSent reports whether the handler has written a body, all of which is still in the buffers.
func (c *call) neverSent() bool {
	if c.streams() {
		return c.held
	}

	// A drain cancels the context of a client that is still there, and that gets the body when the handler returns.
	if c.meter.draining.Load() {
		return false
	}
	return c.written > 0 && !c.sent && !c.leftDuring && c.hasWholeBody()
}

// isEventStream reports whether header, which may be nil, declares server-sent events.
func isEventStream(header http.Header) bool {
	return withoutParameters(FirstValue(header, "Content-Type")) == "text/event-stream"
}
