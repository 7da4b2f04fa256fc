package upgradecmd

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
)

// Time limits of an upload: for the server to read more data, and to respond after the last byte.
const (
	pieceLimit  = 2 * time.Minute
	answerLimit = 30 * time.Minute
)

type stallError struct{ text string }

func (e *stallError) Error() string { return e.text }

// isStall reports whether err means that an upload was cancelled because the server stopped reading or responding.
func isStall(err error) bool {
	var stall *stallError
	return errors.As(err, &stall)
}

// An uploadBody reads a file for an upload, reports progress, and cancels the upload if it stalls.
type uploadBody struct {
	r        io.Reader
	size     int64
	progress func(sent int64)
	cancel   context.CancelCauseFunc

	mu    sync.Mutex
	sent  int64
	ended time.Time // when the last byte was read
	timer *time.Timer
}

// newUploadBody returns a reader for uploading file that reports the bytes read to progress, and calls cancel if the
// upload stalls. The caller must call stop.
func newUploadBody(file *archiveFile, progress func(int64), cancel context.CancelCauseFunc) *uploadBody {
	b := &uploadBody{r: io.NewSectionReader(file, 0, file.Size), size: file.Size, progress: progress, cancel: cancel}
	b.timer = time.AfterFunc(pieceLimit, b.stalled)
	return b
}

// stop disarms the timer that would cancel a stalled upload.
func (b *uploadBody) stop() { b.timer.Stop() }

// stalled cancels the upload when its timer expires.
func (b *uploadBody) stalled() {
	text := "the server read nothing of the upload for " + humanize.Span(pieceLimit) +
		": the upload is aborted, and the server discards it"
	if b.sentAll() {
		text = "the server has the whole archive, and did not respond for " + humanize.Span(answerLimit) +
			": see its status before trying again"
	}
	b.cancel(&stallError{text})
}

// Read reads from the archive, reports progress, and restarts the stall timer. After the last byte, the timer gets the
// longer limit for the server's response.
func (b *uploadBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)

	b.mu.Lock()
	b.sent += int64(n)
	sent := b.sent
	if sent == b.size && b.ended.IsZero() {
		b.ended = time.Now()
		b.timer.Reset(answerLimit)
	} else if b.ended.IsZero() {
		b.timer.Reset(pieceLimit)
	}
	b.mu.Unlock()

	if n > 0 {
		b.progress(sent)
	}
	return n, err
}

// sentAll reports whether the last byte of the archive has been read for sending.
func (b *uploadBody) sentAll() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.ended.IsZero()
}

// took returns the time from began until the last byte was read.
func (b *uploadBody) took(began time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended.Sub(began)
}
