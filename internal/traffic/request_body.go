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

	b.noteFilledBuffer(p, n, err)
	if abortedByClient(err) {
		b.brokenOff.Store(true)
	}
	if err == io.EOF {
		b.passOnTrailer()
	}
	return n, err
}

// noteFilledBuffer records whether a Read into p, with the results n and err, has filled a shortened buffer. Near its
// limit, a MaxBytesReader passes such a buffer, with space for one byte more than it allows. b.filledFor gets the
// address of Read's caller, or else 0, so that enforceLimit can check whether that caller is a MaxBytesReader.
//
// Only Read may call it, because it counts stack frames.
func (b *body) noteFilledBuffer(p []byte, n int, err error) {
	const framesToSkip = 3 // runtime.Callers, this method and Read

	var caller [1]uintptr
	filledShortened := n > 0 && n == len(p) && n < cap(p)
	if filledShortened {
		runtime.Callers(framesToSkip, caller[:])
		b.ended.Store(err != nil) // whether this read has also reached the end of the body
	}
	if caller[0] != b.filledFor.Load() { // a load is cheaper than a needless store
		b.filledFor.Store(caller[0])
	}
}

// abortedByClient reports whether err, from a read of the request body, is a failure of the client. It is not if the
// server has closed the body or the connection, or if the server's deadline has expired.
func abortedByClient(err error) bool {
	readFailed := err != nil && err != io.EOF
	return readFailed && !errors.Is(err, http.ErrBodyReadAfterClose) && !causedByServer(err)
}

// passOnTrailer gives the handler's copy of the request a trailer that the client has not announced. net/http adds such
// a trailer only to the original request.
func (b *body) passOnTrailer() {
	if b.request.Trailer == nil && b.original.Trailer != nil {
		b.request.Trailer = b.original.Trailer
	}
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
