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
			header["Range"], header["If-Range"] = []string{fmt.Sprintf("bytes=%d-", offset)}, []string{etag}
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
	for {
		info, err := f.Stat()
		if err != nil {
			return writeRefusal(err)
		}
		if err := t.fetchWithRetries(ctx, f, info.Size()); err != nil || t.digest == "" {
			return err
		}
		_, err = io.Copy(io.Discard, sched.Yielding(archive.Verify(io.NewSectionReader(f, 0, t.size+1), t.digest)))
		if err == nil {
			return nil
		}
		if truncErr := f.Truncate(0); truncErr != nil || !errors.Is(err, archive.ErrDigest) {
			return writeRefusal(cmp.Or(truncErr, err))
		}
		if info.Size() == 0 { // otherwise start over: a power failure may have corrupted the earlier part
			return t.mismatch("does not match the digest in the feed")
		}
	}
}

// fetchWithRetries appends the rest of the file to f, whose current size is have. It retries temporary errors with
// backoff, and fails after maxStalls consecutive attempts without progress.
func (t transfer) fetchWithRetries(ctx context.Context, f *os.File, have int64) (err error) {
	for furthest, stalls := have, 0; t.size == 0 || have < t.size; {
		if have, err = t.fetchOnce(ctx, f, have); err == nil {
			break
		}
		if stalls++; have > furthest {
			furthest = have
			stalls = 0
		}
		pause := backoff.Delay(stalls, firstPause, maxPause)
		var no *api.Refusal
		var last *sourceError
		switch {
		case errors.As(err, &no):
			return no
		case errors.As(err, &last) && last.missing:
			return missingError{fetchRefusal(reasons.DownloadFailed, "the archive", t.from, err)}
		case last != nil && !last.retryAt.IsZero():
			pause = max(pause, time.Until(last.retryAt))
		case last != nil:
			// The error is permanent, so do not retry.
			stalls = maxStalls
		}
		if stalls >= maxStalls || pause > maxPause || wait.For(ctx, pause) != nil {
			return fetchRefusal(reasons.DownloadFailed, "the archive", t.from, err)
		}
	}
	return nil
}

// A missingError reports that the source does not have an archive. It matches os.ErrNotExist.
type missingError struct{ *api.Refusal }

func (m missingError) Unwrap() []error { return []error{m.Refusal, os.ErrNotExist} }

// fetchOnce makes one request for the bytes from offset have, appends them to f, and returns the new size of f. If the
// source cannot resume at that offset, fetchOnce empties f.
func (t transfer) fetchOnce(ctx context.Context, f *os.File, have int64) (int64, error) {
	r, err := t.open(ctx, have)
	if err == nil {
		defer r.Close()
		if r.offset != have && r.offset != 0 {
			err = errRange
		}
	}
	if errors.Is(err, errRange) {
		return 0, cmp.Or(startOver(f), err)
	}
	if err != nil {
		return have, err
	}
	body := bufio.NewReaderSize(r, bufferSize)
	maxBytes := cmp.Or(t.size, t.limit)
	if start, _ := body.Peek(512); r.offset == 0 && feed.IsWebPage(start) {
		return have, feed.WebPage("the file at " + t.from)
	}
	if err := t.checkSize(r.size); err != nil {
		return have, err
	}
	if r.offset != have {
		if have, err = 0, startOver(f); err != nil {
			return 0, err
		}
	}
	for buf := make([]byte, bufferSize); ; {
		n, err := body.Read(buf)
		if have+int64(n) > maxBytes {
			return 0, cmp.Or(startOver(f), t.checkSize(have+int64(n)))
		}
		if _, err := f.Write(buf[:n]); err != nil {
			return have, writeRefusal(err)
		}
		have += int64(n)
		t.progress(have)
		switch {
		case err == io.EOF && have < max(t.size, r.size): // a dropped connection looks like EOF
			return have, io.ErrUnexpectedEOF
		case err == io.EOF:
			return have, nil
		case err != nil || ctx.Err() != nil:
			return have, cmp.Or(err, context.Cause(ctx))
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
