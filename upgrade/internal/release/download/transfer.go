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
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/sched"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

const (
	maxStalls  = 6               // tries in a row that get no further
	firstPause = time.Second / 2 // before the next try; it doubles with each of those
	maxPause   = 5 * time.Minute // a longer Retry-After ends the download
	bufferSize = 64 << 10
)

// A transfer is one file on its way.
type transfer struct {
	from     string // for people
	open     func(ctx context.Context, offset int64) (*response, error)
	progress func(int64)

	// Either what the feed says of the file, or else how large it may be.
	size   int64
	digest archive.Digest
	limit  int64
	admit  func(size int64) error // may be nil; its error is a refusal
}

// fromURL returns t as a transfer from u.
func (t transfer) fromURL(w *webClient, u *url.URL) transfer {
	etag := "" // without a digest, only this keeps parts of two files apart
	t.from = redactURL(u)
	t.open = func(ctx context.Context, offset int64) (*response, error) {
		header := http.Header{"Accept-Encoding": {"identity"}} // or else there would be no offsets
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

// saveTo completes the file at path.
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
		if info.Size() == 0 { // or else a power cut may have spoilt the part from before
			return t.mismatch("does not match the digest in the feed")
		}
	}
}

// fetchWithRetries appends to f, which has so many bytes, until it has all of the file.
func (t transfer) fetchWithRetries(ctx context.Context, f *os.File, have int64) (err error) {
	for furthest, stalls := have, 0; t.size == 0 || have < t.size; {
		if have, err = t.fetchOnce(ctx, f, have); err == nil {
			break
		}
		if stalls++; have > furthest {
			furthest, stalls = have, 0
		}
		pause := firstPause << stalls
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
			stalls = maxStalls
		}
		if stalls >= maxStalls || pause > maxPause || wait.For(ctx, pause) != nil {
			return fetchRefusal(reasons.DownloadFailed, "the archive", t.from, err)
		}
	}
	return nil
}

// A missingError is the refusal of an archive that the source does not have.
type missingError struct{ *api.Refusal }

func (m missingError) Unwrap() []error { return []error{m.Refusal, os.ErrNotExist} }

// fetchOnce makes one request for what follows the have bytes of f, and returns how many f has then.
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
	body, maxBytes := bufio.NewReaderSize(r, bufferSize), cmp.Or(t.size, t.limit)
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
		case err == io.EOF && have < max(t.size, r.size): // the end of a connection looks like that of the file
			return have, io.ErrUnexpectedEOF
		case err == io.EOF:
			return have, nil
		case err != nil || ctx.Err() != nil:
			return have, cmp.Or(err, context.Cause(ctx))
		}
	}
}

func startOver(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return writeRefusal(err)
	}
	return nil
}

// checkSize refuses a file that has size bytes at the source; -1 if that is not known.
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

func (t transfer) mismatch(text string) error {
	return &api.Refusal{Kind: api.Untrusted, Reason: reasons.DownloadMismatch, Message: t.from + " " + text,
		Remedy: "upload the archive again, exactly as publish wrote it"}
}

func writeRefusal(err error) error {
	no := &api.Refusal{Kind: api.Unavailable, Reason: reasons.StoreFailed, Message: "the download cannot be written: " + err.Error(),
		Remedy: "check that directory"}
	if durable.NoRoom(err) {
		no.Kind, no.Reason, no.Remedy = api.NoSpace, reasons.StoreFull, "free space there"
	}
	return no
}
