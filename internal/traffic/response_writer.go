package traffic

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"reflect"
	"strings"
	"syscall"
	"time"
)

// The method sets of the writers of net/http.
type (
	fullWriter interface {
		http.ResponseWriter
		http.Flusher
		io.StringWriter
		FlushError() error
		CloseNotify() <-chan bool
		SetReadDeadline(time.Time) error
		SetWriteDeadline(time.Time) error
		EnableFullDuplex() error
	}
	http1Writer interface {
		fullWriter
		http.Hijacker
		io.ReaderFrom
	}
	http2Writer interface {
		fullWriter
		http.Pusher
	}
)

// A knownWriter is a result of wrapperFor.
type knownWriter struct {
	typ  reflect.Type
	wrap func(*call) http.ResponseWriter
}

// wrapperFor returns the constructor of a counting wrapper with the same methods as w, or nil if there is none. It
// caches the result for the first type of writer, which is the only one in most servers.
func (m *Meter) wrapperFor(w http.ResponseWriter) func(*call) http.ResponseWriter {
	known := m.writer.Load()
	if known == nil {
		m.writer.Store(&knownWriter{reflect.TypeOf(w), wrapperFor(w)})
	} else if known.typ == reflect.TypeOf(w) {
		return known.wrap
	}
	return wrapperFor(w)
}

// wrapperFor returns the constructor of the wrapper that has the methods of w, or nil if there is none.
func wrapperFor(w http.ResponseWriter) func(*call) http.ResponseWriter {
	switch w.(type) {
	case http1Writer:
		if hasOnly[http1Writer](w) {
			return func(c *call) http.ResponseWriter { return http1Wrapper{fullWrapper{wrapper{c}}} }
		}
	case http2Writer:
		if hasOnly[http2Writer](w) {
			return func(c *call) http.ResponseWriter { return http2Wrapper{fullWrapper{wrapper{c}}} }
		}
	default:
		if reflect.TypeOf(w).NumMethod() == reflect.TypeFor[http.ResponseWriter]().NumMethod() {
			return wrapMiddleware
		}
	}
	return nil
}

// wrapMiddleware returns the wrapper for a writer that is not one of net/http, and so may compress what it gets.
func wrapMiddleware(c *call) http.ResponseWriter {
	c.encodedOutside = FirstValue(c.real.Header(), "Content-Encoding") != ""
	return wrapper{c}
}

// hasOnly reports whether w has no methods beyond those of I. Methods that a later net/http adds do not count, or they
// would turn the Meter off; http.ResponseController reaches them through Unwrap.
func hasOnly[I any](w http.ResponseWriter) bool {
	t := reflect.TypeOf(w)
	if t.NumMethod() == reflect.TypeFor[I]().NumMethod() {
		return true
	}
	return t.Kind() == reflect.Pointer && strings.HasPrefix(t.Elem().PkgPath(), "net/http")
}

// Each wrapper is one pointer, so that storing it in an interface allocates nothing.
type (
	wrapper      struct{ c *call }
	fullWrapper  struct{ wrapper }
	http1Wrapper struct{ fullWrapper }
	http2Wrapper struct{ fullWrapper }
)

func (w wrapper) Unwrap() http.ResponseWriter { return w.c.real }

func (w wrapper) Header() http.Header {
	header := w.c.real.Header()
	if w.c.header == nil {
		w.c.header = header
	}
	return header
}

func (w wrapper) WriteHeader(status int) {
	w.c.respond(status)
	w.c.real.WriteHeader(status)
}

func (w wrapper) Write(p []byte) (int, error) {
	w.c.respond(http.StatusOK)
	w.c.willWrite(len(p))
	n, err := w.c.real.Write(p)
	capture(w.c, p[:n])
	w.c.wrote(n, len(p), err)
	return n, err
}

func (w fullWrapper) real() fullWriter                  { return w.c.real.(fullWriter) }
func (w fullWrapper) CloseNotify() <-chan bool          { return w.real().CloseNotify() }
func (w fullWrapper) SetReadDeadline(t time.Time) error { return w.real().SetReadDeadline(t) }
func (w fullWrapper) EnableFullDuplex() error           { return w.real().EnableFullDuplex() }

func (w fullWrapper) WriteString(s string) (int, error) {
	w.c.respond(http.StatusOK)
	w.c.willWrite(len(s))
	n, err := w.real().WriteString(s)
	capture(w.c, s[:n])
	w.c.wrote(n, len(s), err)
	return n, err
}

func (w fullWrapper) SetWriteDeadline(t time.Time) error {
	err := w.real().SetWriteDeadline(t)
	if err == nil {
		w.c.setDeadline(t)
	}
	return err
}

func (w fullWrapper) Flush() { _ = w.FlushError() }

// FlushError flushes the response, which from then on counts as a stream. It also notifies the Observer.
func (w fullWrapper) FlushError() error {
	w.c.beginStream()
	if w.c.watch != nil {
		w.c.watch.Observe(int(w.c.status), w.c.header, true)
	}
	w.c.flushInspection()
	w.c.flushCodingCheck()
	w.c.willFlush()
	err := w.real().FlushError()
	w.c.flushed(err)
	return err
}

// Hijack hands the connection to the handler, and counts it as an open stream.
func (w http1Wrapper) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := w.c.real.(http.Hijacker).Hijack()
	if err == nil {
		w.c.hijacked = true
		w.c.markSent()
		w.c.beginStream()
	}
	return conn, buffered, err
}

// ReadFrom copies src to the response, and records its size and any connection failure for the request's result.
func (w http1Wrapper) ReadFrom(src io.Reader) (int64, error) {
	before := w.c.status
	w.c.respond(http.StatusOK)
	if w.c.streams() {
		w.c.markSent() // the copy may last for as long as the stream, and its progress is not visible
	}

	n, err := w.copyFrom(src)
	w.c.written += n
	w.c.copied()
	if n == 0 {
		w.c.status = before // no status was sent, and the handler may still report an error
	}
	// Other errors are taken for those of src, which have the same type.
	if n > 0 && (errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) || causedByServer(err)) {
		w.c.lost(err)
	}
	return n, err
}

// copyFrom copies src to the response. After the part that is captured, net/http can still use sendfile.
func (w http1Wrapper) copyFrom(src io.Reader) (n int64, err error) {
	to := w.c.real.(io.ReaderFrom)
	wanted := int64(max(w.c.inspection.wanted(), w.c.coding.wanted()))
	if wanted > 0 {
		n, err = to.ReadFrom(io.TeeReader(io.LimitReader(src, wanted), captureWriter{w.c}))
		if n < wanted || err != nil {
			return n, err
		}
	}
	rest, err := to.ReadFrom(src)
	return n + rest, err
}

// capture copies what the inspection and the coding check, if there are any, need of the next part of the body.
func capture[T string | []byte](c *call, p T) {
	if n := min(len(p), c.inspection.wanted()); n > 0 {
		c.inspection.start = append(c.inspection.start, p[:n]...)
	}
	if n := min(len(p), c.coding.wanted()); n > 0 {
		c.coding.start = append(c.coding.start, p[:n]...)
	}
}

// A captureWriter passes what it gets to capture.
type captureWriter struct{ c *call }

func (w captureWriter) Write(p []byte) (int, error) {
	capture(w.c, p)
	return len(p), nil
}

func (w http2Wrapper) Push(target string, options *http.PushOptions) error {
	return w.c.real.(http.Pusher).Push(target, options)
}
