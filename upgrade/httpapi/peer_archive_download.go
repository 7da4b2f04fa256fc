package httpapi

import (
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

// peerBlob sends an archive, or the requested byte range of it, to another member.
func (h *Handler) peerBlob(c *call) (reply, error) {
	digest := archive.Digest(strings.TrimPrefix(c.path, peerBlobs))
	src, size, err := h.c.Upgrader.Internal().PeerBlob(c.r.Context(), digest)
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
		return rep, nil // without a usable Range header, the member gets the whole archive
	}

	// An empty range selects no byte of the archive, so it cannot be satisfied.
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

// stream copies s to the response. On failure it aborts the connection, which is the only way left to signal an error.
func (h *Handler) stream(w http.ResponseWriter, r *http.Request, s *streamBody) {
	rc := http.NewResponseController(w)

	// The read timeout of the server or a middleware is meant for short requests. It would cancel this download,
	// because net/http keeps reading the connection to detect a disconnect.
	_ = rc.SetReadDeadline(time.Time{})

	var draining <-chan struct{}
	if h.c.Draining != nil {
		draining = h.c.Draining()
		lameduck.Awaited(r.Context()) // marks the download as one that ends at a drain, so that no restart waits for it
	}

	src := sched.Yielding(io.LimitReader(s.src, s.size))
	n, err := io.Copy(w, &streamReader{src: src, rc: rc, draining: draining})
	// io.Copy reports no error if the archive ends early.
	if err == nil && n < s.size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		h.log.Info("upgrade API: archive not delivered",
			"path", r.URL.Path, "remote", r.RemoteAddr, "sent", n, "of", s.size, "error", err)
		panic(http.ErrAbortHandler)
	}

	// The streamReader has set a write deadline at each read. The finished download needs none.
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
