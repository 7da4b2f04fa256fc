package download

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// RoundTrip sends nothing to an origin that has asked for a delay, even after a redirect.
func (w *webClient) RoundTrip(r *http.Request) (*http.Response, error) {
	w.mu.Lock()
	busy := w.busy[originOf(r.URL)]
	w.mu.Unlock()
	if busy != nil && time.Now().Before(busy.retryAt) {
		return nil, busy
	}
	resp, err := w.next.RoundTrip(r)
	if err == nil {
		resp.Request = r // a custom transport may not set it
	}
	return resp, err
}

// decompress undoes Content-Encoding: gzip. An object store sends that for a file that was uploaded with it, whatever
// the request accepts, and even if the file is not compressed. Its ranges count compressed bytes.
func (r *response) decompress() (err error) {
	if r.offset > 0 {
		return errRange
	}
	body := bufio.NewReader(r.ReadCloser)
	plain := io.Reader(body)
	if magic, _ := body.Peek(2); string(magic) == "\x1f\x8b" {
		plain, err = gzip.NewReader(body)
		r.size = -1
	}
	r.ReadCloser = readCloser{plain, r.ReadCloser}
	return err
}

// parseResponse interprets the status and headers of resp, the response to r. It returns the offset, size and ETag of
// the content, without the body. For an error status it also remembers any Retry-After delay.
func (w *webClient) parseResponse(r *http.Request, resp *http.Response) (*response, error) {
	got := &response{size: resp.ContentLength, etag: resp.Header.Get("ETag")}
	if age, err := strconv.ParseUint(resp.Header.Get("Age"), 10, 32); err == nil {
		got.age = time.Duration(age) * time.Second
	}

	switch resp.StatusCode {
	case http.StatusOK, http.StatusNonAuthoritativeInfo:
		return got, nil

	case http.StatusNotModified:
		// This status is valid only for a conditional request. Otherwise it is reported as an error below.
		if r.Header.Get("If-None-Match") != "" {
			got.unchanged = true
			return got, nil
		}

	case http.StatusPartialContent:
		var last int64
		part := strings.Replace(resp.Header.Get("Content-Range"), "/*", "/-1", 1) // the size may be unknown
		if _, err := fmt.Sscanf(part, "bytes %d-%d/%d", &got.offset, &last, &got.size); err != nil {
			return nil, errRange
		}
		return got, nil

	case http.StatusRequestedRangeNotSatisfiable:
		return nil, errRange
	}
	return nil, w.statusError(resp)
}

// statusError returns the error for a response without content. If the response asks for a delay, statusError remembers
// that for its origin.
func (w *webClient) statusError(resp *http.Response) error {
	code := resp.StatusCode
	err := fmt.Errorf("the response is %d %s", code, http.StatusText(code))

	if at := retryAt(resp.Header.Get("Retry-After")); !at.IsZero() {
		busy := &sourceError{err: err, retryAt: at, remedy: "wait: the source has requested a delay"}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.busy[originOf(resp.Request.URL)] = busy
		return busy
	}

	temporary := code >= 500 || code == http.StatusTooManyRequests || code == http.StatusRequestTimeout
	if temporary {
		return err // a plain error lets the caller retry
	}

	// A retry would not fix any other status. A sourceError tells the caller so.
	failure := &sourceError{err: err}
	switch code {
	case http.StatusUnauthorized, http.StatusForbidden:
		// A bucket returns 403 for a missing file.
		failure.missing = true
		failure.remedy = "check that it exists and that the token is right"
	case http.StatusNotFound, http.StatusGone:
		failure.missing = true
		failure.remedy = "make sure that the address is right, and that the file was uploaded"
	}
	return failure
}

// errRange means that the source did not return the requested byte range.
var errRange = errors.New("it returned a different byte range than requested")

// retryAt parses a Retry-After header, which holds seconds or a date (RFC 9110, 10.2.3), and caps the delay at
// maxRetryAfter. It returns the zero time for any other value.
func retryAt(header string) time.Time {
	now := time.Now()
	if seconds, err := strconv.ParseUint(header, 10, 64); err == nil {
		return now.Add(time.Duration(min(seconds, uint64(maxRetryAfter/time.Second))) * time.Second)
	}
	if at, err := http.ParseTime(header); err == nil {
		return now.Add(min(at.Sub(now), maxRetryAfter))
	}
	return time.Time{}
}
