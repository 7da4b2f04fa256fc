package enginetest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

// A Wire is a member's HTTP transport. It adds the members' token, and lets a test intercept requests and responses.
type Wire struct {
	next http.RoundTripper

	mu     sync.Mutex
	before func(r *http.Request) error
	after  func(r *http.Request, resp *http.Response)
	seen   []string // archive requests: host, range, status
}

// Set installs hooks that may fail each request and modify each response. Either may be nil.
func (w *Wire) Set(before func(*http.Request) error, after func(*http.Request, *http.Response)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.before, w.after = before, after
}

// Asked returns the archive requests so far, each as "URL RANGE STATUS".
func (w *Wire) Asked() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]string(nil), w.seen...)
}

func (w *Wire) RoundTrip(r *http.Request) (*http.Response, error) {
	w.mu.Lock()
	before, after := w.before, w.after
	w.mu.Unlock()
	if before != nil {
		if err := before(r); err != nil {
			return nil, err
		}
	}
	r = r.Clone(r.Context())
	if r.URL.Query().Get("forget") == "" {
		r.Header.Set("Authorization", peerToken)
	}
	resp, err := w.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if IsBlob(r) {
		w.mu.Lock()
		w.seen = append(w.seen, fmt.Sprintf("http://%s %s %d", r.URL.Host, r.Header.Get("Range"), resp.StatusCode))
		w.mu.Unlock()
	}
	if after != nil {
		after(r, resp)
	}
	return resp, nil
}

// IsBlob reports whether r requests an archive from another member.
func IsBlob(r *http.Request) bool { return strings.Contains(r.URL.Path, "/peer/blob/") }

// Cut ends a body with an error after Left bytes.
type Cut struct {
	io.ReadCloser
	Left int64
}

var errCut = errors.New("connection reset by a test")

func (c *Cut) Read(p []byte) (int, error) {
	if c.Left <= 0 {
		return 0, errCut
	}
	n, err := c.ReadCloser.Read(p[:min(int64(len(p)), c.Left)])
	c.Left -= int64(n)
	return n, err
}

func Platform() archive.Platform { return archive.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH} }

// Unread is a reader that fails the test if it is read.
type Unread struct{ T *testing.T }

func (u Unread) Read([]byte) (int, error) {
	u.T.Error("the body was read")
	return 0, errors.New("not to be read")
}
