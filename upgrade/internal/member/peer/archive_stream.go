package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
)

const (
	blobIdle     = 10 * time.Second
	blobMinBytes = 16 << 10
)

// openArchive starts downloading the archive d, which has size bytes, from m at offset. Reading fails if fewer than
// blobMinBytes arrive within blobIdle, so that the caller can resume from a faster member.
func (p Client) openArchive(ctx context.Context, m cluster.Member, d archive.Digest, offset, size int64) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	reader := &stallReader{cancel: cancel, ctx: ctx}
	reader.timer = time.AfterFunc(blobIdle, func() { cancel(errStalled) })

	// Compression would invalidate the offsets.
	header := http.Header{"Accept-Encoding": {"identity"}}
	if offset > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	resp, err := p.do(ctx, http.MethodGet, m, "blob/"+string(d), nil, header)
	if err != nil {
		reader.stop()
		if errors.Is(context.Cause(ctx), errStalled) {
			return nil, fmt.Errorf("upgrade: %s: %w", nameAndAddr(m), errStalled)
		}
		return nil, err
	}
	reader.body = resp.Body

	if err := checkArchiveExtent(m, resp, offset, size); err != nil {
		reader.Close()
		return nil, err
	}

	// A proxy may have ignored the range, and sends the whole archive.
	if resp.StatusCode == http.StatusOK && offset > 0 {
		if _, err := io.CopyN(io.Discard, reader, offset); err != nil {
			reader.Close()
			return nil, err
		}
	}
	return reader, nil
}

// checkArchiveExtent returns an error if the headers of resp, from m, announce neither the whole archive of size bytes
// nor its rest from offset.
func checkArchiveExtent(m cluster.Member, resp *http.Response, offset, size int64) error {
	switch resp.StatusCode {
	case http.StatusPartialContent:
		got := resp.Header.Get("Content-Range")
		want := fmt.Sprintf("bytes %d-%d/%d", offset, size-1, size)
		if got != want {
			return fmt.Errorf("upgrade: %s: returns %q of the archive, not %q", nameAndAddr(m), got, want)
		}
	case http.StatusOK:
		if resp.ContentLength >= 0 && resp.ContentLength != size {
			return fmt.Errorf("upgrade: %s: its archive has %d bytes, not %d", nameAndAddr(m), resp.ContentLength, size)
		}
	}
	return nil
}

var errStalled = fmt.Errorf("less than %s arrived in %v", humanize.Bytes(blobMinBytes), blobIdle)

// A stallReader reads a response body, and cancels the request if data arrives too slowly.
type stallReader struct {
	body   io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	n      int // bytes read since the timer was reset
}

// Read reads from the body, and postpones the timer that cancels a slow download each time blobMinBytes have arrived.
func (b *stallReader) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.n += n
	if b.n >= blobMinBytes {
		b.n = 0
		b.timer.Reset(blobIdle)
	}
	if err != nil && err != io.EOF && errors.Is(context.Cause(b.ctx), errStalled) {
		err = errStalled
	}
	return n, err
}

// stop stops the timer that detects a slow download, and cancels the request.
func (b *stallReader) stop() {
	b.timer.Stop()
	b.cancel(nil)
}

func (b *stallReader) Close() error {
	b.stop()
	return b.body.Close()
}
