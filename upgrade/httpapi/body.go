package httpapi

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A body reads what a client uploads, within limits of size and time, and turns
// every way in which it can end too early into a refusal. It keeps nothing.
type body struct {
	src      io.Reader
	rc       *http.ResponseController // nil if the writer takes no deadlines
	pump     *pump                    // in its place
	want     int64                    // bytes announced, -1 if unknown
	limit    int64
	tooLarge *api.Refusal // for more than limit
	idle     time.Duration
	ends     time.Time
	drop     func() // asks net/http to close the connection after the reply

	n   int64
	eof bool
	err *api.Refusal // what ended it, other than its end

	mu      sync.Mutex      // for the deadline, and eof: Abort comes from elsewhere
	aborted context.Context // done when nobody waits for more of it
	abort   context.CancelFunc
}

// newBody reads the body of r. The caller must close it.
func (h *Handler) newBody(c *call, limit int64, tooLarge *api.Refusal, total time.Duration) *body {
	b := &body{src: c.r.Body, want: c.r.ContentLength, limit: limit, tooLarge: tooLarge, idle: h.c.UploadIdle, ends: time.Now().Add(total)}
	b.aborted, b.abort = context.WithCancel(context.Background())
	c.body = b
	b.drop = func() {
		if c.r.ProtoMajor < 2 { // a stream of HTTP/2 ends by itself
			c.w.Header().Set("Connection", "close")
		}
	}
	rc := http.NewResponseController(c.w)
	if err := rc.SetReadDeadline(b.deadline()); err == nil {
		b.rc = rc
		// The server's own limits count from the head of the request, and would
		// leave no time to answer a long upload.
		_ = rc.SetWriteDeadline(time.Time{})
		return b
	}
	h.log.Debug("upgrade API: no deadlines on this connection: a middleware hides http.ResponseController", "path", c.r.URL.Path)
	b.pump = newPump(c.r.Body)
	return b
}

func (b *body) deadline() time.Time {
	d := time.Now().Add(b.idle)
	if b.ends.Before(d) {
		return b.ends
	}
	return d
}

// Abort ends a Read that waits for the client, and all later ones. It may be called at any
// time: an Upgrader does so when its server ends.
func (b *body) Abort() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.abort()
	if b.rc != nil && !b.eof { // once it is all there net/http waits for the client to go
		_ = b.rc.SetReadDeadline(time.Now())
	}
}

// setReadDeadline sets the deadline of the read that follows.
func (b *body) setReadDeadline() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.aborted.Err() != nil {
		return os.ErrDeadlineExceeded
	}
	_ = b.rc.SetReadDeadline(b.deadline())
	return nil
}

// markEOF notes that the whole body was read.
func (b *body) markEOF() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.eof = true
	if b.rc != nil {
		// The deadline was for the body. net/http goes on reading, to notice that
		// the client is gone.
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
	// One byte more than allowed is asked for: an upload of just the limit is
	// told from a longer one.
	if remaining := b.limit + 1 - b.n; int64(len(p)) > remaining {
		p = p[:remaining]
	}
	var n int
	var err error
	if b.rc != nil {
		if err = b.setReadDeadline(); err == nil {
			n, err = b.src.Read(p)
		}
	} else {
		n, err = b.pump.read(p, b.deadline(), b.aborted.Done())
	}
	b.n += int64(n)
	switch {
	case b.n > b.limit:
		b.err = b.tooLarge
		return 0, b.err
	case err == nil:
		return n, nil
	case errors.Is(err, io.EOF) && b.n >= b.want:
		b.markEOF()
		return n, io.EOF
	}
	b.err = b.truncatedError(err)
	return n, b.err
}

// truncatedError is the refusal for a body that ended by err, before its end.
func (b *body) truncatedError(err error) *api.Refusal {
	var netErr net.Error
	if errors.As(err, &netErr) && netErr.Timeout() {
		if b.aborted.Err() != nil {
			return &api.Refusal{Kind: api.Unavailable, Reason: reasons.ServerEnds, Err: err,
				Message: fmt.Sprintf("the server is stopping, and aborted the upload after %d bytes", b.n), Remedy: "Upload again once it is back, or to another member."}
		}
		if !time.Now().Before(b.ends) {
			return &api.Refusal{Kind: api.Short, Reason: ReasonUploadTooSlow, Err: err,
				Message: fmt.Sprintf("the upload took too long and was aborted after %d bytes", b.n),
				Remedy:  "Upload over a faster connection, or raise Config.UploadTotal of the server."}
		}
		return &api.Refusal{Kind: api.Short, Reason: ReasonUploadStalled, Err: err,
			Message: fmt.Sprintf("no data arrived for %v, after %d bytes", b.idle, b.n), Remedy: "Upload again."}
	}
	text := fmt.Sprintf("the body ended early, after %d bytes", b.n)
	if b.want >= 0 {
		text += fmt.Sprintf(" of %d", b.want)
	}
	var limit *http.MaxBytesError
	if errors.As(err, &limit) {
		text += fmt.Sprintf(", at a limit of %d", limit.Limit)
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return &api.Refusal{Kind: api.Short, Reason: ReasonBodyEndedEarly, Err: err,
		Message: text + ": a limit in front of this handler?", Remedy: earlyRemedy}
}

const earlyRemedy = "Upload again; if it ends at the same place, raise the limit on request bodies in the middleware or proxy in front of the server."

// close lets go of the connection. If the client has not sent everything, the
// reply does not wait for the rest, as net/http would have it: it may never come.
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

// explain adds a guess to a refusal of an archive whose upload ended at a round
// number of bytes: a middleware may end a body of unknown length without a trace.
func (b *body) explain(err error) error {
	const binary, decimal = 64 << 10, 1_000_000
	var r *api.Refusal
	if b.n == 0 || b.n%binary != 0 && b.n%decimal != 0 || b.want >= 0 || !errors.As(err, &r) || r.Kind != api.Invalid {
		return err
	}
	guess := *r
	guess.Remedy = strings.TrimSpace(guess.Remedy + fmt.Sprintf(
		" The body ended after exactly %d bytes: a limit in front of this handler?", b.n))
	return &guess
}

func jsonTooLarge(limit int64) *api.Refusal {
	return &api.Refusal{Kind: api.TooLarge, Reason: ReasonBodyTooLarge,
		Message: fmt.Sprintf("the body is larger than the %d bytes of JSON that this request takes", limit),
		Remedy:  "Send less: no setting raises this limit. An archive goes to system/upgrade/stage."}
}

// maxArchive returns upgrade.Config.MaxArchive of u; 0 if u does not tell.
func maxArchive(u Upgrader) int64 {
	if l, ok := u.(interface{ MaxArchive() int64 }); ok {
		return l.MaxArchive()
	}
	return 0
}

// archiveTooLarge is the refusal for an upload of more than Config.MaxUpload. It names that field only where raising MaxArchive
// alone would not help.
func (h *Handler) archiveTooLarge() *api.Refusal {
	limit, remedy := h.c.MaxUpload, "Pack less, or raise Config.MaxArchive of the server"
	if own := maxArchive(h.c.Upgrader); own > 0 && own <= limit {
		limit = own
	}
	if !h.followsMaxArchive {
		remedy += ", and with it MaxUpload of its httpapi.Config, which has refused this upload"
	}
	return &api.Refusal{Kind: api.TooLarge, Reason: ReasonBodyTooLarge, Remedy: remedy + ".",
		Message: fmt.Sprintf("the archive is larger than the %d bytes that this server accepts", limit)}
}

// checkUploadHeaders judges the headers of an upload.
func checkUploadHeaders(r *http.Request) error {
	if coding := r.Header.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		return &api.Refusal{Kind: api.Invalid, Reason: ReasonMediaType,
			Message: fmt.Sprintf("the body is sent with Content-Encoding %q", coding),
			Remedy:  "Send the archive as it is, without Content-Encoding."}
	}
	sent := r.Header.Get("Content-Type")
	if sent == "" {
		return nil
	}
	kind, _, _ := mime.ParseMediaType(sent)
	switch kind {
	case "application/octet-stream", "application/zip", "application/x-zip-compressed",
		"application/gzip", "application/x-gzip", "application/tar+gzip", "application/x-gtar", "application/x-compressed-tar":
		return nil
	}
	refusal := &api.Refusal{Kind: api.Invalid, Reason: ReasonMediaType,
		Message: fmt.Sprintf("the body is sent as %q", sent),
		Remedy:  "Send the bytes of the archive as Content-Type: application/octet-stream."}
	if strings.HasPrefix(kind, "multipart/") {
		refusal.Message = fmt.Sprintf("the body is a form (%s), not an archive", kind)
	}
	return refusal
}

// declaredDigest returns the digest that the client says its body has, "" if none.
func declaredDigest(r *http.Request) (archive.Digest, error) {
	var found archive.Digest
	add := func(raw []byte, err error, where, value string) error {
		if err != nil || len(raw) != 32 {
			return badRequest("%s is %q, which is not a SHA-256 digest", where, value)
		}
		d := archive.Digest("sha256:" + hex.EncodeToString(raw))
		if found != "" && found != d {
			return badRequest("two digests are announced for the body, %s and %s", found, d)
		}
		found = d
		return nil
	}
	for _, value := range r.URL.Query()["sha256"] {
		raw, err := hex.DecodeString(strings.TrimPrefix(value, "sha256:"))
		if err := add(raw, err, "the parameter sha256", value); err != nil {
			return "", err
		}
	}
	// A dictionary of byte sequences between colons (RFC 9530, 2; RFC 8941, 3.2).
	// Algorithms that we do not know are to be ignored.
	for field := range strings.SplitSeq(strings.Join(r.Header.Values("Content-Digest"), ","), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		if !strings.EqualFold(name, "sha-256") {
			continue
		}
		value, _, _ = strings.Cut(value, ";")
		inner, ok := strings.CutPrefix(strings.TrimSpace(value), ":")
		inner, ok2 := strings.CutSuffix(inner, ":")
		if !ok || !ok2 {
			return "", badRequest("Content-Digest is %q, which is not a SHA-256 digest", value)
		}
		raw, err := base64.StdEncoding.DecodeString(inner)
		if err := add(raw, err, "Content-Digest", value); err != nil {
			return "", err
		}
	}
	return found, nil
}

func badRequest(format string, args ...any) *api.Refusal {
	return &api.Refusal{Kind: api.Invalid, Reason: ReasonBadRequest, Message: fmt.Sprintf(format, args...), Remedy: readDocs}
}

// readDocs is the remedy for who has written a request wrongly.
const readDocs = "Fix the request; openapi.yaml describes each route."
