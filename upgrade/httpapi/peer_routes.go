package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// peerRoutes is the path prefix of requests between members. peerBlobs, followed by a digest, is the path of an
// archive.
const (
	peerRoutes = "system/upgrade/peer/"
	peerBlobs  = peerRoutes + "blob/"
)

// sendIdle is how long an archive download may stall before it is aborted. The member resumes on a new connection, and
// a draining server is not delayed for long.
const sendIdle = 10 * time.Second

// peerReport sends this member's description of its own state to another member.
func (h *Handler) peerReport(c *call) (reply, error) {
	report, err := h.c.Upgrader.PeerReport(c.r.Context())
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, report), nil
}

// peerCheck runs the prerequisite checks on this machine, for a member that is checking the whole cluster.
func (h *Handler) peerCheck(c *call) (reply, error) {
	options, err := h.checkOptions(c)
	if err != nil {
		return reply{}, err
	}
	query := c.r.URL.Query()
	options.Here = true
	options.Rollback = query.Get("rollback")
	options.RestoreData = query.Has("restore-data")

	report, err := h.c.Upgrader.Check(c.r.Context(), options)
	if err != nil {
		return reply{}, err
	}
	report.Archive = nil // the caller already has it
	return jsonReply(http.StatusOK, report), nil
}

// peerLook makes this member reread the shared upgrade state, at another member's request.
func (h *Handler) peerLook(c *call) (reply, error) {
	if err := h.c.Upgrader.PeerLook(c.r.Context()); err != nil {
		return reply{}, err
	}
	return emptyReply(http.StatusNoContent), nil
}

// maxQuestion limits the body of peer/question. It is ample for a leader's traffic statistics.
const maxQuestion = 256 << 10

// peerQuestion passes another member's JSON query, such as for a checksum of this member's data, to the Upgrader, and
// responds with its answer. If the Upgrader lacks the optional method PeerQuestion, it responds with 404, as older
// library versions do.
func (h *Handler) peerQuestion(c *call) (reply, error) {
	u, ok := h.c.Upgrader.(interface {
		PeerQuestion(ctx context.Context, question json.RawMessage) (json.RawMessage, error)
	})
	if !ok {
		return reply{}, &api.Refusal{Kind: api.NotFound, Reason: ReasonNoSuchPath,
			Message: "this server answers no questions about its replica",
			Remedy:  "Give the Upgrader of its httpapi.Config the method PeerQuestion."}
	}

	var question json.RawMessage
	if err := h.decode(c, maxQuestion, &question, ignoreUnknownKeys); err != nil {
		return reply{}, err
	}

	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Time{}) // a checksum may take long
	answer, err := u.PeerQuestion(c.r.Context(), question)
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, answer), nil
}

// peerBlob sends an archive, or the requested byte range of it, to another member.
func (h *Handler) peerBlob(c *call) (reply, error) {
	digest := archive.Digest(strings.TrimPrefix(c.path, peerBlobs))
	src, size, err := h.c.Upgrader.PeerBlob(c.r.Context(), digest)
	if err != nil {
		return reply{}, err
	}
	blob := &streamBody{src: src, size: size}
	rep := reply{
		status: http.StatusOK,
		send:   blob,
		header: map[string]string{"Content-Type": "application/octet-stream", "Accept-Ranges": "bytes"},
	}

	// Only GET supports ranges (RFC 9110, 14.2).
	if c.r.Method != http.MethodGet {
		return rep, nil
	}
	wanted := c.r.Header.Get("Range")
	offset, length, isRange := parseRange(wanted, size)
	if !isRange {
		return rep, nil
	}

	if length == 0 {
		blob.close()
		refused := h.refuse(upgradeResource(nil), &api.Refusal{Kind: api.Invalid, Reason: ReasonRange,
			Message: fmt.Sprintf("the archive has %d bytes; none of them is in %q", size, wanted),
			Remedy:  "Ask for it from the start."})
		refused.header["Content-Range"] = fmt.Sprintf("bytes */%d", size)
		return refused, nil
	}

	if _, err := src.Seek(offset, io.SeekStart); err != nil {
		blob.close()
		return reply{}, fmt.Errorf("httpapi: seek in the archive: %w", err)
	}
	blob.size = length
	rep.status = http.StatusPartialContent
	rep.header["Content-Range"] = fmt.Sprintf("bytes %d-%d/%d", offset, offset+length-1, size)
	return rep, nil
}

// parseRange returns the offset and length that a Range header selects from size bytes. length is 0 if the range is
// unsatisfiable. Anything but a single byte range is ignored, as RFC 9110, 14.2 allows, and isRange is then false.
func parseRange(header string, size int64) (offset, length int64, isRange bool) {
	spec, inBytes := strings.CutPrefix(header, "bytes=")
	first, last, hasDash := strings.Cut(strings.TrimSpace(spec), "-")
	if !inBytes || !hasDash {
		return 0, size, false
	}

	// "-N" selects the last N bytes.
	if first == "" {
		suffix, err := strconv.ParseInt(last, 10, 64)
		if err != nil || suffix < 0 {
			return 0, size, false
		}
		length = min(suffix, size)
		return size - length, length, true
	}

	// "N-" selects the bytes from N to the end, and "N-M" those up to and including M.
	offset, err := strconv.ParseInt(first, 10, 64)
	if err != nil || offset < 0 {
		return 0, size, false
	}
	end := size - 1
	if last != "" {
		wantedEnd, err := strconv.ParseInt(last, 10, 64)
		if err != nil || wantedEnd < offset {
			return 0, size, false
		}
		end = min(end, wantedEnd)
	}

	if offset >= size {
		return 0, 0, true
	}
	return offset, end - offset + 1, true
}

// A streamBody is a response body that is not held in memory.
type streamBody struct {
	src  io.ReadSeekCloser
	size int64 // bytes to send from the current offset of src
}

func (s *streamBody) close() { s.src.Close() }

// errDraining interrupts downloads and long polls when the server is about to stop.
var errDraining = errors.New("the server is about to stop")

// stream copies s to the response. On failure it aborts the connection, which is the only way left to signal an error.
func (h *Handler) stream(w http.ResponseWriter, r *http.Request, s *streamBody) {
	rc := http.NewResponseController(w)
	// The timeouts of the server or a middleware are meant for short responses. Even the read timeout would cancel the
	// request's context, because net/http keeps reading to detect a disconnect.
	_ = rc.SetReadDeadline(time.Time{})

	var draining <-chan struct{}
	if h.c.Draining != nil {
		draining = h.c.Draining()
		lameduck.Awaited(r.Context()) // marks the download as one that ends at a drain, so that no restart waits for it
	}

	src := sched.Yielding(io.LimitReader(s.src, s.size))
	n, err := io.Copy(w, &streamReader{src: src, rc: rc, draining: draining})
	if err == nil && n < s.size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		h.log.Info("upgrade API: archive not delivered",
			"path", r.URL.Path, "remote", r.RemoteAddr, "sent", n, "of", s.size, "error", err)
		panic(http.ErrAbortHandler)
	}
	_ = rc.SetWriteDeadline(time.Time{})
}

// A streamReader extends the connection's write deadline after each read, and fails once the server is draining.
type streamReader struct {
	src      io.Reader
	rc       *http.ResponseController
	draining <-chan struct{}
}

// Read reads the next part of an archive that another member downloads. It extends the write deadline, so that only a
// stalled download times out, and fails once the server is about to stop.
func (p *streamReader) Read(b []byte) (int, error) {
	select {
	case <-p.draining:
		return 0, errDraining
	default:
	}
	n, err := p.src.Read(b)
	_ = p.rc.SetWriteDeadline(time.Now().Add(sendIdle))
	return n, err
}
