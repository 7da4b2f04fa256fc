package download

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

const (
	maxStalls  = 6               // consecutive attempts without progress
	firstPause = time.Second / 2 // delay before a retry; doubles with each such attempt
	maxPause   = 5 * time.Minute // a longer Retry-After ends the download
	bufferSize = 64 << 10
)

// A transfer describes the download of one file.
type transfer struct {
	from     string // the source, for messages
	open     func(ctx context.Context, offset int64) (*response, error)
	progress func(int64)

	// A file from the feed has a known size and digest. Any other file has only a size limit.
	size   int64
	digest archive.Digest
	limit  int64
	admit  func(size int64) error // may be nil; its error is a refusal
}

// fromURL returns a copy of t that reads from u, and resumes with HTTP range requests.
func (t transfer) fromURL(w *webClient, u *url.URL) transfer {
	etag := "" // without a digest, only the ETag prevents joining parts of two different files
	t.from = redactURL(u)
	t.open = func(ctx context.Context, offset int64) (*response, error) {
		header := http.Header{"Accept-Encoding": {"identity"}} // compression would invalidate the offsets
		if offset > 0 {
			header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
			header.Set("If-Range", etag)
		}
		r, err := w.get(ctx, u, header)
		if err == nil && t.digest == "" && !strings.HasPrefix(r.etag, "W/") {
			etag = r.etag
		}
		return r, err
	}
	return t
}

// saveTo downloads the file to path, resuming any partial download there, and verifies the digest if t has one. If a
// resumed download has the wrong digest, saveTo starts over once.
func (t transfer) saveTo(ctx context.Context, path string) error {
	if err := durable.RemoveLink(path); err != nil {
		return writeRefusal(err)
	}
	f, err := durable.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND)
	if err != nil {
		return writeRefusal(err)
	}
	defer f.Close()
	durable.Disown(path)

	for {
		info, err := f.Stat()
		if err != nil {
			return writeRefusal(err)
		}
		resumed := info.Size() > 0
		if err := t.fetchWithRetries(ctx, f, info.Size()); err != nil {
			return err
		}
		if t.digest == "" {
			return nil
		}

		verifyErr := t.verifyDigestOf(f)
		if verifyErr == nil {
			return nil
		}

		if err := startOver(f); err != nil {
			return err
		}
		if !errors.Is(verifyErr, archive.ErrDigest) {
			return writeRefusal(verifyErr)
		}
		if !resumed {
			return t.mismatch("does not match the digest in the feed")
		}
		// A power failure may have corrupted the earlier part, so download the whole file once more.
	}
}

// verifyDigestOf reads f and compares it with the digest of t. The error wraps archive.ErrDigest on a mismatch.
func (t transfer) verifyDigestOf(f *os.File) error {
	// Read one byte too many, so that a file that is too long does not match.
	verified := archive.Verify(io.NewSectionReader(f, 0, t.size+1), t.digest)
	_, err := io.Copy(io.Discard, sched.Yielding(verified))
	return err
}

// fetchWithRetries appends the rest of the file to f, whose current size is have. It retries temporary errors with
// backoff, and fails after maxStalls consecutive attempts without progress.
func (t transfer) fetchWithRetries(ctx context.Context, f *os.File, have int64) error {
	furthest := have
	stalls := 0
	for t.size == 0 || have < t.size { // a size of 0 is unknown
		var err error
		have, err = t.fetchOnce(ctx, f, have)
		if err == nil {
			return nil
		}

		// A refusal is final: the file is the wrong one, or cannot be written.
		if refusal, ok := errors.AsType[*api.Refusal](err); ok {
			return refusal
		}

		// An attempt may have emptied f and started over, so only a size that f has never reached counts as progress.
		if have > furthest {
			furthest = have
			stalls = 0
		} else {
			stalls++
		}
		if giveUpErr := t.awaitRetry(ctx, err, stalls); giveUpErr != nil {
			return giveUpErr
		}
	}
	return nil
}

// awaitRetry waits until it is time to retry a download that has failed with err. It returns an error if the download
// should be given up. stalls is the number of consecutive attempts without progress.
func (t transfer) awaitRetry(ctx context.Context, err error, stalls int) error {
	failed := func() *api.Refusal { return fetchRefusal(reasons.DownloadFailed, "the archive", t.from, err) }
	pause := backoff.Delay(stalls, firstPause, maxPause)

	// An error of the source is permanent, unless the source has named a time to retry.
	if atSource, ok := errors.AsType[*sourceError](err); ok {
		if atSource.missing {
			return missingError{failed()}
		}
		if atSource.retryAt.IsZero() {
			return failed()
		}
		pause = max(pause, time.Until(atSource.retryAt))
	}

	if stalls >= maxStalls || pause > maxPause { // the attempts get nowhere, or the source demands too long a pause
		return failed()
	}
	if wait.For(ctx, pause) != nil { // ctx is done
		return failed()
	}
	return nil
}

// A missingError reports that the source does not have an archive. It matches os.ErrNotExist.
type missingError struct{ *api.Refusal }

func (m missingError) Unwrap() []error { return []error{m.Refusal, os.ErrNotExist} }

// fetchOnce makes one request for the bytes from offset have, appends them to f, and returns the new size of f. If the
// source cannot resume at that offset, fetchOnce empties f.
func (t transfer) fetchOnce(ctx context.Context, f *os.File, have int64) (int64, error) {
	resp, err := t.open(ctx, have)
	if errors.Is(err, errRange) {
		// The source cannot resume, so the next attempt must start at 0. If emptying f fails, that error comes first.
		return 0, cmp.Or(startOver(f), err)
	}
	if err != nil {
		return have, err
	}
	defer resp.Close()

	// The source may resume, or send the whole file. Any other part is useless.
	if resp.offset != have && resp.offset != 0 {
		return 0, cmp.Or(startOver(f), errRange)
	}

	body := bufio.NewReaderSize(resp, bufferSize)
	start, _ := body.Peek(512)
	if resp.offset == 0 && feed.IsWebPage(start) {
		return have, feed.WebPage("the file at " + t.from)
	}
	if err := t.checkSize(resp.size); err != nil {
		return have, err
	}

	if resp.offset != have {
		// The offset is 0 here: the source sends the whole file instead of resuming. So discard the part that f has.
		if err := startOver(f); err != nil {
			return 0, err
		}
	}
	return t.appendBody(ctx, f, body, resp.offset, resp.size)
}

// appendBody appends body to f, whose current size is have, and returns the new size of f. announced is the size of the
// whole file according to the source, or -1.
func (t transfer) appendBody(ctx context.Context, f *os.File, body io.Reader, have, announced int64) (int64, error) {
	maxBytes := cmp.Or(t.size, t.limit) // the limit applies only if the exact size is unknown
	buf := make([]byte, bufferSize)
	for {
		n, readErr := body.Read(buf)
		if total := have + int64(n); total > maxBytes {
			// The file is too large, so discard it. checkSize supplies the error for that size.
			return 0, cmp.Or(startOver(f), t.checkSize(total))
		}

		if _, err := f.Write(buf[:n]); err != nil {
			return have, writeRefusal(err)
		}
		have += int64(n)
		t.progress(have)

		switch {
		case readErr == io.EOF && have < max(t.size, announced):
			// A dropped connection looks like EOF.
			return have, io.ErrUnexpectedEOF
		case readErr == io.EOF:
			return have, nil
		case readErr != nil:
			return have, readErr
		case ctx.Err() != nil:
			return have, context.Cause(ctx)
		}
	}
}

// startOver discards the partial download in f.
func startOver(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return writeRefusal(err)
	}
	return nil
}

// checkSize returns an error if the size of the file at the source exceeds the limit, differs from the size in the
// feed, or is rejected by t.admit. A size of -1 means unknown, and passes.
func (t transfer) checkSize(size int64) error {
	switch {
	case t.size == 0 && size > t.limit:
		return &api.Refusal{Kind: api.TooLarge, Reason: reasons.ArchiveTooLarge,
			Message: fmt.Sprintf("the file at %s has more than %d bytes", t.from, t.limit), Remedy: "make sure that the address points to an archive"}
	case t.admit != nil && size > 0:
		return t.admit(size)
	case t.size == 0 || size < 0:
		// One of the two sizes is unknown.
	case size > t.size:
		return t.mismatch(fmt.Sprintf("has more than the %d bytes that the feed lists", t.size))
	case size < t.size:
		return &api.Refusal{Kind: api.Invalid, Reason: reasons.DownloadCutOff, Remedy: "upload the archive again",
			Message: fmt.Sprintf("%s has only %d of the %d bytes that the feed lists", t.from, size, t.size)}
	}
	return nil
}

// mismatch returns the error for a file that differs from its entry in the feed. text describes the difference.
func (t transfer) mismatch(text string) error {
	return &api.Refusal{Kind: api.Untrusted, Reason: reasons.DownloadMismatch, Message: t.from + " " + text,
		Remedy: "upload the archive again, exactly as publish wrote it"}
}

// writeRefusal turns a failure to write the local file into a user-facing error.
func writeRefusal(err error) error {
	no := &api.Refusal{Kind: api.Unavailable, Reason: reasons.StoreFailed, Message: "the download cannot be written: " + err.Error(),
		Remedy: "check that directory"}
	if durable.IsNoSpace(err) {
		no.Kind = api.NoSpace
		no.Reason = reasons.StoreFull
		no.Remedy = "free space there"
	}
	return no
}
