package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A body streams a request body while enforcing size and time limits. It reports every kind of premature end as an
// *api.Refusal.
type body struct {
	src      io.Reader
	rc       *http.ResponseController // nil if the ResponseWriter does not support deadlines
	pump     *pump                    // enforces the deadlines if rc is nil
	want     int64                    // Content-Length, or -1 if unknown
	limit    int64
	tooLarge *api.Refusal // returned when limit is exceeded
	idle     time.Duration
	ends     time.Time
	drop     func() // asks net/http to close the connection after the reply

	n   int64
	eof bool
	err *api.Refusal // the read error; nil after a clean EOF

	mu      sync.Mutex      // guards the deadline and eof, since another goroutine may call Abort
	aborted context.Context // done after Abort or close
	abort   context.CancelFunc
}

// newBody returns a reader for the request body of c. It fails with tooLarge after limit bytes, and times out after
// total. The caller must close it.
func (h *Handler) newBody(c *call, limit int64, tooLarge *api.Refusal, total time.Duration) *body {
	b := &body{
		src:      c.r.Body,
		want:     c.r.ContentLength,
		limit:    limit,
		tooLarge: tooLarge,
		idle:     h.c.UploadIdle,
		ends:     time.Now().Add(total),
	}
	b.aborted, b.abort = context.WithCancel(context.Background())
	c.body = b
	b.drop = func() {
		if c.r.ProtoMajor < 2 { // HTTP/2 ends just the stream
			c.w.Header().Set("Connection", "close")
		}
	}

	controller := http.NewResponseController(c.w)
	if err := controller.SetReadDeadline(b.deadline()); err != nil {
		// Without deadlines, only a read in another goroutine can be timed out.
		h.log.Debug("upgrade API: no deadlines on this connection: a middleware hides http.ResponseController",
			"path", c.r.URL.Path)
		b.pump = newPump(c.r.Body)
		return b
	}
	b.rc = controller

	// The server's write timeout starts at the request header, and would expire during a long upload.
	_ = controller.SetWriteDeadline(time.Time{})
	return b
}

// deadline returns the deadline for the next read: the idle timeout or the overall limit, whichever comes first.
func (b *body) deadline() time.Time {
	d := time.Now().Add(b.idle)
	if b.ends.Before(d) {
		return b.ends
	}
	return d
}

// Abort interrupts a blocked Read and makes later ones fail. It may be called at any time; an Upgrader calls it when
// the server shuts down.
func (b *body) Abort() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.abort()
	if b.rc != nil && !b.eof { // after EOF, net/http is reading to detect a disconnect
		_ = b.rc.SetReadDeadline(time.Now())
	}
}

// setReadDeadline sets the connection's deadline for the next read. It fails after Abort.
func (b *body) setReadDeadline() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.aborted.Err() != nil {
		return os.ErrDeadlineExceeded
	}
	_ = b.rc.SetReadDeadline(b.deadline())
	return nil
}

// markEOF records that the whole body has been read, and clears the read deadline.
func (b *body) markEOF() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.eof = true
	if b.rc != nil {
		// net/http keeps reading to detect a disconnect, and that read must not time out.
		_ = b.rc.SetReadDeadline(time.Time{})
	}
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	switch {
	case b.err != nil:
		return 0, b.err
	case b.eof:
		return 0, io.EOF
	case len(p) == 0:
		return 0, nil
	}

	// Read one byte past the limit, to distinguish an upload of exactly that size from a longer one.
	if remaining := b.limit + 1 - b.n; int64(len(p)) > remaining {
		p = p[:remaining]
	}
	n, err := b.readUntilDeadline(p)
	b.n += int64(n)

	switch {
	case b.n > b.limit:
		b.err = b.tooLarge
		return 0, b.err
	case err == nil:
		return n, nil
	case errors.Is(err, io.EOF) && b.n >= b.want:
		// The body is complete. If the client has announced no length, want is negative, so any length is enough.
		b.markEOF()
		return n, io.EOF
	default:
		// The read has failed, or the body has ended before its announced length.
		b.err = b.truncatedError(err)
		return n, b.err
	}
}

// readUntilDeadline reads once from the request's body, and fails if no data arrives in time.
func (b *body) readUntilDeadline(p []byte) (int, error) {
	if b.rc == nil { // the connection supports no deadlines
		return b.pump.read(p, b.deadline(), b.aborted.Done())
	}

	if err := b.setReadDeadline(); err != nil {
		return 0, err
	}
	return b.src.Read(p)
}

// truncatedError returns a refusal that explains why reading the body failed early with err.
func (b *body) truncatedError(err error) *api.Refusal {
	var netErr net.Error
	if errors.As(err, &netErr) && netErr.Timeout() {
		return b.timeoutError(err)
	}

	text := fmt.Sprintf("the body ended early, after %d bytes", b.n)
	if b.want >= 0 {
		text += fmt.Sprintf(" of %d", b.want)
	}
	if limit, ok := errors.AsType[*http.MaxBytesError](err); ok {
		text += fmt.Sprintf(", at a limit of %d", limit.Limit)
	}

	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return &api.Refusal{Kind: api.Short, Reason: ReasonBodyEndedEarly, Err: err,
		Message: text + ": a limit in front of this handler?", Remedy: earlyRemedy}
}

// timeoutError returns a refusal that explains why a read of the body timed out with err.
func (b *body) timeoutError(err error) *api.Refusal {
	if b.aborted.Err() != nil {
		return &api.Refusal{Kind: api.Unavailable, Reason: reasons.ServerEnds, Err: err,
			Message: fmt.Sprintf("the server is stopping, and aborted the upload after %d bytes", b.n),
			Remedy:  "Upload again once it is back, or to another member."}
	}
	if !time.Now().Before(b.ends) {
		return &api.Refusal{Kind: api.Short, Reason: ReasonUploadTooSlow, Err: err,
			Message: fmt.Sprintf("the upload took too long and was aborted after %d bytes", b.n),
			Remedy:  "Upload over a faster connection, or raise Config.UploadTotal of the server."}
	}
	return &api.Refusal{Kind: api.Short, Reason: ReasonUploadStalled, Err: err,
		Message: fmt.Sprintf("no data arrived for %v, after %d bytes", b.idle, b.n), Remedy: "Upload again."}
}

const earlyRemedy = "Upload again; if it ends at the same place, raise the limit on request bodies in the middleware or proxy in front of the server."

// close releases the reader. If the body is incomplete, it asks net/http to close the connection. Otherwise net/http
// would delay the response to wait for the rest, which may never arrive.
func (b *body) close() {
	b.abort()
	if b.pump != nil {
		close(b.pump.quit)
	}
	if b.eof {
		return
	}
	b.drop()
	if b.rc != nil {
		_ = b.rc.SetReadDeadline(time.Now().Add(5 * time.Second))
	}
}

// explain adds a hint to err if it rejects an archive whose upload ended at a suspiciously round size. A middleware may
// silently truncate a body of unknown length.
func (b *body) explain(err error) error {
	const binary, decimal = 64 << 10, 1_000_000
	roundSize := b.n%binary == 0 || b.n%decimal == 0
	lengthKnown := b.want >= 0
	if b.n == 0 || !roundSize || lengthKnown {
		return err
	}
	var refusal *api.Refusal
	if !errors.As(err, &refusal) || refusal.Kind != api.Invalid {
		return err
	}

	guess := *refusal
	guess.Remedy = strings.TrimSpace(guess.Remedy + fmt.Sprintf(
		" The body ended after exactly %d bytes: a limit in front of this handler?", b.n))
	return &guess
}

func jsonTooLarge(limit int64) *api.Refusal {
	return &api.Refusal{Kind: api.TooLarge, Reason: ReasonBodyTooLarge,
		Message: fmt.Sprintf("the body is larger than the %d bytes of JSON that this request takes", limit),
		Remedy:  "Send less: no setting raises this limit. An archive goes to system/upgrade/stage."}
}

func badRequest(format string, args ...any) *api.Refusal {
	return &api.Refusal{Kind: api.Invalid, Reason: ReasonBadRequest, Message: fmt.Sprintf(format, args...), Remedy: readDocs}
}

// readDocs is the remedy for a malformed request.
const readDocs = "Fix the request; openapi.yaml describes each route."
