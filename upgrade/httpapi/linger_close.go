package httpapi

import (
	"io"
	"net/http"
	"time"
)

// lingerTime is how long a connection stays open after a response that was sent before the request body ended.
const lingerTime = 2 * time.Second

// linger briefly discards the rest of the request body after an early response. Closing a connection while data is
// arriving makes the kernel reset it, and the client would lose the response. net/http also lingers, but not for
// clients that expect 100 Continue, nor if a middleware has wrapped the body. read is the body's reader, or nil if the
// body was not read.
func linger(w http.ResponseWriter, r *http.Request, read *body) {
	sends := r.Header.Get("Expect") != "" // the client may send without waiting for 100 Continue
	if read != nil {
		sends = !read.eof
	}
	if !sends || r.ProtoMajor >= 2 {
		return
	}
	rc := http.NewResponseController(w)
	if rc.SetReadDeadline(time.Now().Add(lingerTime)) != nil || rc.Flush() != nil {
		return // the reply goes out when the handler returns
	}
	_, _ = io.Copy(io.Discard, r.Body)
}
