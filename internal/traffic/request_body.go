package traffic

import (
	"errors"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
)

// A body wraps a request body, to detect a client that aborts it and an exceeded http.MaxBytesReader.
//
// At its limit, a MaxBytesReader makes an HTTP/1 server close the connection after the response. It does so through an
// unexported method of the ResponseWriter, which no wrapper can have. So body recognizes the read that exceeds the
// limit: the reader shortens the buffer to one byte more than it allows, that buffer is filled, and no read follows.
type body struct {
	io.ReadCloser
	original *http.Request
	request  http.Request // the handler's copy: net/http inspects the type of the original's Body
	observer Observer     // nil if there is none

	filledFor atomic.Uintptr // the caller of the last Read, if that filled a shortened buffer
	ended     atomic.Bool    // that Read also reached the end of the body
	brokenOff atomic.Bool    // a Read has failed because of the client
}

// callWithBody returns the tracking state for r, and a copy of r for the handler, whose body detects aborted uploads
// and exceeded size limits. Both share one allocation.
func callWithBody(r *http.Request) (*call, *http.Request) {
	both := new(struct {
		c call
		b body
	})
	b := &both.b
	b.ReadCloser = r.Body
	b.original = r
	b.request = *r
	both.c.body = b
	b.request.Body = b
	return &both.c, &b.request
}

// Read reads from the request body. It notes whether the client has aborted the body, and whether an
// http.MaxBytesReader may have exceeded its limit.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 && b.observer != nil {
		b.observer.Moved(n, 0)
	}

	// Near its limit, a MaxBytesReader passes a shortened buffer, with space for one byte more than it allows. If this
	// read has filled such a buffer, store the caller's address in b.filledFor, and otherwise store 0. enforceLimit
	// later checks whether that caller is a MaxBytesReader.
	var caller [1]uintptr
	filledShortened := n > 0 && n == len(p) && n < cap(p)
	if filledShortened {
		runtime.Callers(2, caller[:])
		b.ended.Store(err != nil) // whether this read has also reached the end of the body
	}
	if caller[0] != b.filledFor.Load() { // a load is cheaper than a needless store
		b.filledFor.Store(caller[0])
	}

	// A failure is the client's, unless the server has closed the body or the connection, or its deadline has expired.
	readFailed := err != nil && err != io.EOF
	if readFailed && !errors.Is(err, http.ErrBodyReadAfterClose) && !causedByServer(err) {
		b.brokenOff.Store(true)
	}

	// net/http adds a trailer that the client has not announced only to the original request. Pass it on to the
	// handler's copy.
	if err == io.EOF && b.request.Trailer == nil && b.original.Trailer != nil {
		b.request.Trailer = b.original.Trailer
	}
	return n, err
}

// enforceLimit notifies the underlying ResponseWriter if the handler's http.MaxBytesReader has exceeded its limit, so
// that net/http closes the connection.
func (b *body) enforceLimit(real http.ResponseWriter, status int) {
	if b == nil {
		return
	}
	caller := b.filledFor.Load()
	if caller == 0 {
		return
	}
	if status < 400 && b.ended.Load() {
		// The handler has read the whole body and reports no error. It has shortened the buffer itself, as io.CopyN
		// does, and no limit was exceeded.
		return
	}

	if runtime.FuncForPC(caller-1).Name() == "net/http.(*maxBytesReader).Read" {
		b.filledFor.Store(0)
		// Exceed a limit on the real writer, which is the only way to reach its unexported method.
		http.MaxBytesReader(real, io.NopCloser(strings.NewReader("x")), 0).Read(make([]byte, 1))
	}
}

// finish copies two fields from the handler's request back to the original: net/http needs the form to remove its
// files, and middleware may log the pattern.
func (b *body) finish() {
	b.original.MultipartForm = b.request.MultipartForm
	b.original.Pattern = b.request.Pattern
}
