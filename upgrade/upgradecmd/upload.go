package upgradecmd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/release"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// An archiveFile is an archive on this machine: open, scanned and hashed.
type archiveFile struct {
	*release.Archive
	name     string // as it was given
	replaces string // ID of the staged, unstarted run that this archive replaces
}

// openArchive opens, scans and hashes the archive name, so that an invalid file is never uploaded. admit, if not nil,
// may refuse the file by its size before it is read.
func (s *session) openArchive(ctx context.Context, name string,
	admit func(size int64) error) (_ *release.Archive, err error) {
	s.onInterrupt("Nothing was changed.")

	// A URL or standard input is copied to a temporary file first.
	path := name
	shown := name
	if cli.IsStream(name) {
		path, err = s.spool(ctx, name, admit)
		if err != nil {
			return nil, err
		}
		defer os.Remove(path) // the open file stays readable

		// The user and the query of a URL may hold credentials.
		shown, _, _ = strings.Cut(secret.HideUsers(name), "?")
	}

	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open the archive: %w", err)
	}
	defer func() {
		if err != nil {
			file.Close()
		}
	}()

	info, err := file.Stat()
	if err != nil {
		return nil, fmt.Errorf("open the archive: %w", err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("open the archive %s: it is not a regular file: %w", name, fs.ErrInvalid)
	}
	if admit != nil {
		if err := admit(info.Size()); err != nil {
			return nil, err
		}
	}

	s.reporter.Doing("reading " + term.Clean(filepath.Base(shown)))
	scanned, err := scanArchive(ctx, file, info.Size())
	if err != nil {
		return nil, fmt.Errorf("read the archive %s: %w", shown, err)
	}
	return scanned, nil
}

// scanArchive reads the head of the archive in file, and computes its digest.
func scanArchive(ctx context.Context, file *os.File, size int64) (*release.Archive, error) {
	head, err := archive.ReadHead(file, size)
	if err != nil {
		return nil, err
	}

	hash := sha256.New()
	if _, err := io.Copy(cli.ContextWriter{Ctx: ctx, W: hash}, io.NewSectionReader(file, 0, size)); err != nil {
		return nil, err
	}
	digest := archive.Digest("sha256:" + hex.EncodeToString(hash.Sum(nil)))
	return &release.Archive{File: file, Size: size, Head: head, Digest: digest}, nil
}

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
	text := "the server read nothing of the upload for " + term.LimitText(pieceLimit) +
		": the upload is aborted, and the server discards it"
	if b.sentAll() {
		text = "the server has the whole archive, and did not respond for " + term.LimitText(answerLimit) +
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
