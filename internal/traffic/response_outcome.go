package traffic

import (
	"errors"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

// sendTime is how long net/http may need to send a response after its handler has returned.
const sendTime = time.Millisecond

// A response is what is known about the response of a call.
type response struct {
	// header is nil until the handler asks for it. Asking earlier would make net/http copy it.
	header http.Header

	inspection *inspection  // nil unless this response is being inspected
	coding     *codingCheck // nil unless its content coding is being checked

	written  int64
	declared int64        // value of Content-Length, or -1
	deadline atomic.Int64 // write deadline relative to the start of the call; 0 if there is none
	status   int16        // 0 until the response begins

	leftBefore bool // the client disconnected before the response began
	leftDuring bool // a write has failed because of the client
	broken     bool // a write has failed because of the server
	expired    bool // the first write of an RPC came after its deadline
	hijacked   bool
	returned   bool // the handler has not panicked
}

// respond records the status and the Content-Length when the response begins, and notifies the Observer. It ignores
// informational statuses, and all calls after the first.
func (c *call) respond(status int) {
	if c.status != 0 || status < 200 || status > 999 {
		return
	}

	c.status = int16(status)
	c.leftBefore = c.ctx.Err() != nil // the client has disconnected before the response began

	c.declared = -1 // stands for no valid Content-Length
	if length := c.header["Content-Length"]; len(length) > 0 {
		if n, err := strconv.ParseInt(length[0], 10, 64); err == nil {
			c.declared = n
		}
	}

	// Prepare the checks of the response body. Each is nil if it is not needed.
	c.inspection = c.beginInspection()
	c.coding = c.beginCodingCheck()

	c.body.enforceLimit(c.real, status) // has net/http close the connection if the request body was too large
	if c.watch != nil {
		c.watch.Observe(status, c.header, false) // false: this is not a flush
	}
}

// hasWholeBody reports whether the response is a success with a body that is more than a range.
func (c *call) hasWholeBody() bool {
	return c.isWhole() && c.status != http.StatusNoContent
}

// isWhole reports whether the response is a success, and neither a range nor the response to HEAD.
func (c *call) isWhole() bool {
	return c.status < 300 && c.status != http.StatusPartialContent && c.method != http.MethodHead
}

// wrote records a write that sent n of the offered bytes. An error counts as a connection failure, unless net/http
// refused the data because it exceeds Content-Length or the status allows no body.
func (c *call) wrote(n, offered int, err error) {
	if n > 0 && c.watch != nil {
		c.watch.Moved(0, n)
	}
	if !c.expired && c.streams() && c.timedOut() {
		c.expired = true // this write may be the frame with that status
	}

	excess := c.declared >= 0 && c.written+int64(offered) > c.declared
	c.written += int64(n)
	if err != nil && !excess && !errors.Is(err, http.ErrBodyNotAllowed) {
		c.lost(err)
	}
}

// flushed records the result of a flush. If an HTTP/1 flush succeeds after the known write deadline, that deadline is
// obsolete and is cleared.
func (c *call) flushed(err error) {
	if err != nil {
		c.lost(err)
	} else if c.request.ProtoMajor == 1 && c.late(c.age()) { // the deadline was moved on the connection itself
		c.setDeadline(time.Time{})
	}
}

// lost attributes the first write error to either the server or the client. It also checks the time, because HTTP/2
// returns the same error for an expired deadline as for a client that has disconnected.
func (c *call) lost(err error) {
	if !c.broken && !c.leftDuring && !c.hijacked {
		c.broken = causedByServer(err) || c.late(c.age())
		c.leftDuring = !c.broken
	}
}

// causedByServer reports whether an error of a connection is from the server's own deadline or Close.
func causedByServer(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed)
}

// setDeadline records the write deadline t, relative to the start of the request. The zero time clears it.
func (c *call) setDeadline(t time.Time) {
	var age time.Duration
	if !t.IsZero() {
		age = max(1, t.Sub(c.meter.epoch.Add(c.began)))
	}
	c.deadline.Store(int64(age))
}

// late reports whether the write deadline leaves no time to send anything. A short response is sent only after its
// handler has returned, so no error would show that.
func (c *call) late(age time.Duration) bool {
	deadline := time.Duration(c.deadline.Load())
	return deadline > 0 && age+sendTime > deadline
}

// byStatus classifies the request by its status code. It counts as failed if the client disconnected before the
// response began. A redirect is a success only after a write, such as a POST; for a GET or HEAD it counts as rejected.
func (c *call) byStatus() result {
	reads := c.method == http.MethodGet || c.method == http.MethodHead
	switch {
	case c.status == http.StatusNotImplemented && c.lacksRoute():
		return rejected
	case c.leftBefore, c.status == 0, c.status >= 500:
		return failed
	case c.status < 300, c.status == http.StatusNotModified:
		return good
	case c.status < 400 && !reads:
		return good // a redirect after a write
	case c.status == http.StatusUnauthorized:
		return unauthorized
	}
	return rejected
}

// result classifies a request whose handler has ended. Besides the status, it considers disconnects, panics, write
// deadlines, truncated bodies and the gRPC status.
func (c *call) result(age time.Duration) result {
	byStatus := c.byStatus()
	clientLeft := c.leftDuring || c.ctx.Err() != nil

	// A drain aborts streams on purpose.
	if c.streams() && c.meter.draining.Load() {
		return byStatus
	}

	// An RPC can miss its deadline before any message in two ways: the handler writes too late, or the client gives up.
	if c.expired || (clientLeft && c.timedOut()) {
		return failed
	}

	if byStatus == failed {
		return c.resultOfFailureStatus()
	}
	if c.hijacked {
		return c.resultOfHijacked(byStatus)
	}

	// The rest depends on whether the response was delivered. c.broken is a write error caused by the server.
	if c.broken || c.missedWriteDeadline(clientLeft, age) {
		return failed
	}
	if clientLeft {
		return c.resultAfterClientLeft(byStatus)
	}
	if c.streams() && c.written > 0 && c.pastDeadline(age) {
		return byStatus // the stream has sent messages, and then the client's own timeout has ended it
	}
	return c.resultOfDelivered(byStatus)
}

// resultOfFailureStatus classifies a request whose status reports a failure. The server is not at fault if the client
// has aborted its upload.
func (c *call) resultOfFailureStatus() result {
	if c.body != nil && c.body.brokenOff.Load() {
		return rejected
	}
	return failed
}

// resultOfHijacked classifies a hijacked connection. Its traffic is not visible, so only a panic counts against it.
func (c *call) resultOfHijacked(byStatus result) result {
	if !c.returned { // the handler has panicked
		return failed
	}
	return byStatus
}

// missedWriteDeadline reports whether the write deadline has kept the end of the response from being sent.
func (c *call) missedWriteDeadline(clientLeft bool, age time.Duration) bool {
	if c.leftDuring {
		return false
	}
	// In HTTP/2, the deadline also cancels the context, so that does not prove that the client has left.
	if clientLeft && c.request.ProtoMajor <= 1 {
		return false
	}
	allSent := c.streams() && c.written == c.declared
	return !allSent && c.late(age)
}

// resultAfterClientLeft classifies a request whose client has disconnected after the response began.
func (c *call) resultAfterClientLeft(byStatus result) result {
	stillBuffered := !c.leftDuring && !c.streams() && c.written < minUnbuffered
	if stillBuffered {
		return failed // the client did not even get the status
	}
	if c.neverSent() {
		return failed
	}
	return byStatus
}

// resultOfDelivered classifies a request whose client has received all that the handler wrote.
func (c *call) resultOfDelivered(byStatus result) result {
	if !c.returned {
		return failed // the handler has panicked
	}

	if c.breaksContentLength() {
		return failed
	}
	if byStatus != good {
		return byStatus
	}

	// gRPC reports its errors with the HTTP status 200.
	if c.header != nil && c.method == http.MethodPost {
		if res := grpcResult(c.header); res != good {
			return res
		}
	}

	// The request has succeeded. For a 2xx response that may have a body, also report whether it had one.
	switch {
	case c.omitsBody() || c.status >= 300:
		return good
	case c.written == 0:
		return empty
	default:
		return withContent
	}
}

// omitsBody reports whether the response only describes a body without sending it, as for HEAD and the status 304.
func (c *call) omitsBody() bool {
	return c.method == http.MethodHead || c.status == http.StatusNotModified
}

// breaksContentLength reports whether the body has another length than Content-Length has declared. It returns false
// without that header, and for a response that must have no body.
func (c *call) breaksContentLength() bool {
	if c.omitsBody() || c.status == http.StatusNoContent {
		return false
	}
	return c.declared >= 0 && c.written != c.declared
}

// FirstValue is like h.Get, but faster, because key must be canonical. h may be nil.
func FirstValue(h http.Header, key string) string {
	if values := h[key]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// lacksRoute reports whether the request may be for a route of a newer version: see [Meter.MayLackRoutes].
func (c *call) lacksRoute() bool {
	return c.meter.lacksRoutes.Load() && c.routes[0] == c.meter.tables[0].Load().other
}
