package download

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// A host answers requests without a network, so that it works in a bubble.
type host struct {
	content []byte
	asked   []string // URL, and Range and Authorization where there is one
	sent    int
	edit    func(n int, r *http.Request, a *http.Response) // edits the response to request n, counted from 0
}

func newHost() (*host, feed.Archive) {
	h := &host{content: make([]byte, 300<<10)}
	rand.NewChaCha8([32]byte{1}).Read(h.content)
	return h, feed.Archive{Path: "1.0/a.zip", Size: int64(len(h.content)), SHA256: archive.DigestOf(h.content).Hex()}
}

func (h *host) RoundTrip(r *http.Request) (*http.Response, error) {
	h.asked = append(h.asked, strings.Join(strings.Fields(r.URL.String()+" "+r.Header.Get("Range")+" "+r.Header.Get("Authorization")+
		" "+r.Header.Get("Referer")), " "))
	w := httptest.NewRecorder()
	w.Header().Set("ETag", `"e"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(h.content))
	a := w.Result()
	a.Request = r
	if h.edit != nil {
		h.edit(len(h.asked)-1, r, a)
	}
	a.Body = io.NopCloser(io.TeeReader(a.Body, h))
	return a, nil
}

func (h *host) Write(p []byte) (int, error) { h.sent += len(p); return len(p), nil }

func (h *host) open(t *testing.T, location string, o Options) *Source {
	o.Client = &http.Client{Transport: h, Timeout: time.Millisecond} // downloads ignore this timeout
	s, err := Open(location, "kvd", o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func cut(a *http.Response, after int64, then io.Reader) {
	a.Body = io.NopCloser(io.MultiReader(io.LimitReader(a.Body, after), then))
}

func answer(a *http.Response, status int, body string, header ...string) {
	a.StatusCode, a.ContentLength, a.Body, a.Header = status, int64(len(body)), io.NopCloser(strings.NewReader(body)), http.Header{}
	for i := 0; i < len(header); i += 2 {
		a.Header.Set(header[i], header[i+1])
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func silent(r *http.Request) io.Reader {
	return readerFunc(func([]byte) (int, error) { <-r.Context().Done(); return 0, r.Context().Err() })
}

func reason(err error) string {
	if no, ok := errors.AsType[*api.Refusal](err); ok {
		return no.Reason
	}
	return fmt.Sprint(err)
}

func TestArchive(t *testing.T) {
	reset := iotest.ErrReader(errors.New("connection reset"))
	const size = 300 << 10
	for name, c := range map[string]struct {
		have     func(content []byte) []byte // from an earlier process
		edit     func(n int, r *http.Request, a *http.Response)
		want     string
		requests int
		sent     int           // bytes; 0 for any
		takes    time.Duration // at least
	}{
		"whole":                {requests: 1, sent: size},
		"from before":          {have: func(b []byte) []byte { return b[:1000] }, requests: 1, sent: size - 1000},
		"complete from before": {have: func(b []byte) []byte { return b }},
		"corrupt partial file": {have: func([]byte) []byte { return make([]byte, 1000) }, requests: 2},
		"too long from before": {have: func(b []byte) []byte { return append(b[:size:size], 0) }, requests: 1},
		"cut again and again":  {edit: func(_ int, _ *http.Request, a *http.Response) { cut(a, 10<<10, reset) }, requests: 30, sent: size},
		"closed without a length": {requests: 3, sent: size, edit: func(_ int, _ *http.Request, a *http.Response) {
			a.ContentLength = -1
			cut(a, size/3, strings.NewReader(""))
		}},
		"silence": {requests: 2, sent: size, takes: time.Minute, edit: func(n int, r *http.Request, a *http.Response) {
			if n == 0 {
				cut(a, size/2, silent(r))
			}
		}},
		"hours on a slow line": {requests: 1, takes: 4 * time.Hour, edit: func(_ int, r *http.Request, a *http.Response) {
			body := a.Body
			a.Body = io.NopCloser(readerFunc(func(p []byte) (int, error) {
				if time.Sleep(50 * time.Second); r.Context().Err() != nil {
					return 0, r.Context().Err()
				}
				return body.Read(p[:min(len(p), 1024)])
			}))
		}},
		"Retry-After": {requests: 2, takes: 2 * time.Minute, edit: func(n int, _ *http.Request, a *http.Response) {
			if n == 0 {
				answer(a, 503, "", "Retry-After", "120")
			}
		}},
		"another range": {have: func(b []byte) []byte { return b[:1000] }, requests: 2, edit: func(n int, _ *http.Request, a *http.Response) {
			if n == 0 {
				a.Header.Set("Content-Range", fmt.Sprintf("bytes 999-%d/%d", size-1, size))
			}
		}},
		"range of an unknown size": {have: func(b []byte) []byte { return b[:1000] }, requests: 1, sent: size - 1000,
			edit: func(_ int, _ *http.Request, a *http.Response) {
				a.Header.Set("Content-Range", fmt.Sprintf("bytes 1000-%d/*", size-1))
			}},
		"stored with gzip": {have: func(b []byte) []byte { return b[:1000] }, requests: 2,
			edit: func(_ int, _ *http.Request, a *http.Response) {
				var packed strings.Builder
				w := gzip.NewWriter(&packed)
				io.Copy(w, a.Body)
				w.Close()
				answer(a, a.StatusCode, packed.String(), "Content-Encoding", "gzip",
					"Content-Range", a.Header.Get("Content-Range"))
			}},
		"only labelled as gzip": {requests: 1, edit: func(_ int, _ *http.Request, a *http.Response) {
			a.Header.Set("Content-Encoding", "gzip")
		}},
		"always down": {want: "DownloadFailed", requests: 6, edit: func(_ int, _ *http.Request, a *http.Response) { answer(a, 502, "") }},
		"not there":   {want: "DownloadFailed", requests: 1, edit: func(_ int, _ *http.Request, a *http.Response) { answer(a, 404, "") }},
		"login page":  {want: "WebPage", requests: 1, edit: func(_ int, _ *http.Request, a *http.Response) { answer(a, 200, "<html>Log in") }},
		"cut off":     {want: "DownloadCutOff", requests: 1, edit: func(_ int, _ *http.Request, a *http.Response) { answer(a, 200, "PK") }},
		"oversized":   {want: "DownloadMismatch", requests: 1, edit: func(_ int, _ *http.Request, a *http.Response) { a.ContentLength++ }},
		"endless": {want: "DownloadMismatch", requests: 1, edit: func(_ int, _ *http.Request, a *http.Response) {
			a.ContentLength, a.Body = -1, io.NopCloser(rand.NewChaCha8([32]byte{}))
		}},
		"another archive": {want: "DownloadMismatch", requests: 1, edit: func(_ int, _ *http.Request, a *http.Response) {
			answer(a, 200, string(make([]byte, size)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, a := newHost()
				path, began := filepath.Join(t.TempDir(), "part"), time.Now()
				h.edit = c.edit
				if c.have != nil {
					os.WriteFile(path, c.have(h.content), 0o600)
				}
				err := h.open(t, "https://site/kvd", Options{}).Archive(t.Context(), a, path, func(int64) {})
				got, _ := os.ReadFile(path)
				if c.want == "" && (err != nil || !bytes.Equal(got, h.content)) || c.want != "" && (reason(err) != c.want || len(got) > 0) {
					t.Errorf("%v with %d bytes, want %q", err, len(got), c.want)
				}
				if len(h.asked) != c.requests || c.sent != 0 && h.sent != c.sent || time.Since(began) < c.takes {
					t.Errorf("%d bytes in %v by %q", h.sent, time.Since(began), h.asked)
				}
			})
		})
	}
}

// A host without range support resends the whole file. If it also drops every connection, the download fails.
func TestHostWithoutRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, a := newHost()
		path, cuts := filepath.Join(t.TempDir(), "part"), 100
		h.edit = func(n int, _ *http.Request, a *http.Response) {
			if answer(a, 200, string(h.content)); n < cuts {
				cut(a, 1000, iotest.ErrReader(io.ErrUnexpectedEOF))
			}
		}
		s := h.open(t, "https://site/kvd", Options{})
		if err := s.Archive(t.Context(), a, path, func(int64) {}); reason(err) != "DownloadFailed" || len(h.asked) != 7 {
			t.Errorf("%v after %d requests", err, len(h.asked))
		}
		cuts, h.asked = 0, nil
		if err := s.Archive(t.Context(), a, path, func(int64) {}); err != nil || len(h.asked) != 1 {
			t.Errorf("%v after %q", err, h.asked)
		}
	})
}

func TestRetryAfterHoldsForEverybody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, a := newHost()
		h.edit = func(n int, _ *http.Request, a *http.Response) {
			if n == 0 {
				answer(a, 429, "", "Retry-After", time.Now().Add(2*time.Hour).UTC().Format(http.TimeFormat))
			}
		}
		s := h.open(t, "https://site/kvd", Options{})
		var no *api.Refusal
		if _, _, err := s.Feed(t.Context(), ""); !errors.As(err, &no) || time.Until(no.Until) != 2*time.Hour {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if err := s.Archive(t.Context(), a, filepath.Join(t.TempDir(), "part"), func(int64) {}); err == nil || len(h.asked) != 1 {
			t.Errorf("%v after %q", err, h.asked)
		}
		time.Sleep(time.Hour)
		if file, _, err := s.Feed(t.Context(), `"e"`); err != nil || file != nil {
			t.Errorf("an unchanged feed: %d bytes, %v", len(file), err)
		}
	})
}

func TestRetryAfterHoldsOnlyForItsOrigin(t *testing.T) {
	for _, beside := range []int{404, 302} {
		h, a := newHost()
		a.URL = "https://assets/a.zip"
		h.edit = func(_ int, r *http.Request, response *http.Response) {
			if r.URL.Host == "assets" {
				answer(response, 503, "", "Retry-After", "86400")
			} else if strings.HasSuffix(r.URL.Path, ".zip") {
				answer(response, beside, "", "Location", a.URL)
			}
		}
		s := h.open(t, "https://site/kvd", Options{})
		for range 2 {
			err := s.Archive(t.Context(), a, filepath.Join(t.TempDir(), "part"), func(int64) {})
			if reason(err) != "DownloadFailed" {
				t.Errorf("the archive after %d: %v", beside, err)
			}
		}
		_, _, err := s.Feed(t.Context(), "")
		if err != nil || strings.Count(strings.Join(h.asked, " "), a.URL) != 1 {
			t.Errorf("the feed after %d: %v, with the requests %q", beside, err, h.asked)
		}
	}
}

func TestArchiveElsewhereAfterAnyFailure(t *testing.T) {
	for _, status := range []int{400, 500} {
		synctest.Test(t, func(t *testing.T) {
			h, a := newHost()
			a.URL = "https://assets/a.zip"
			h.edit = func(_ int, r *http.Request, a *http.Response) {
				if r.URL.Host == "site" {
					answer(a, status, "")
				}
			}
			s := h.open(t, "https://site/kvd", Options{})
			if err := s.Archive(t.Context(), a, filepath.Join(t.TempDir(), "part"), func(int64) {}); err != nil {
				t.Errorf("after %d: %v", status, err)
			}
		})
	}
}

func TestTokenStaysAtItsOrigin(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	for to, want := range map[string]string{
		"https://site/other":      "https://site/other Bearer secret",
		"https://SITE:443/other":  "https://SITE:443/other Bearer secret",
		"https://site:8443/other": "https://site:8443/other",
		"https://cdn.site/other":  "https://cdn.site/other",
		"http://site/other":       "", // refused
	} {
		h, _ := newHost()
		h.edit = func(n int, _ *http.Request, a *http.Response) {
			if n == 0 {
				answer(a, 302, "", "Location", to)
			}
		}
		s := h.open(t, "https://site/kvd?sig=secret", Options{TokenFile: token})
		os.WriteFile(token, []byte("\ufeffsecret\r\n"), 0o600) // after Open: it is read each time
		_, _, err := s.Feed(t.Context(), "")
		if got := strings.Join(h.asked[1:], ""); got != want || (err != nil) != (want == "") ||
			h.asked[0] != "https://site/kvd/kvd.feed?sig=secret Bearer secret" {
			t.Errorf("to %s: %v after %q", to, err, h.asked)
		}
	}
}

// An archive is looked for beside the feed first. No message has a password or a query.
func TestArchiveElsewhere(t *testing.T) {
	h, a := newHost()
	a.URL = "https://assets/a.zip"
	h.edit = func(_ int, r *http.Request, a *http.Response) {
		if r.URL.Host == "site" {
			answer(a, 403, "")
		}
	}
	s := h.open(t, "https://user:secret@site/kvd/kvd.feed?sig=secret", Options{})
	err := s.Archive(t.Context(), a, filepath.Join(t.TempDir(), "part"), func(int64) {})
	if got := strings.Join(h.asked, ", "); err != nil ||
		got != "https://site/kvd/1.0/a.zip?sig=secret Basic dXNlcjpzZWNyZXQ=, https://assets/a.zip" {
		t.Errorf("%v after %s", err, got)
	}
	if _, _, err := s.Feed(t.Context(), ""); reason(err) != "FeedUnreachable" || strings.Contains(err.Error()+s.String(), "secret") {
		t.Errorf("%v from %s", err, s)
	}
	h.asked = nil
	err = h.open(t, t.TempDir(), Options{}).Archive(t.Context(), a, filepath.Join(t.TempDir(), "part"), func(int64) {})
	if reason(err) != "DownloadFailed" || len(h.asked) > 0 {
		t.Errorf("from a directory: %v after %q", err, h.asked)
	}
}

// The proxy of the environment is read once by a process, so this test starts another.
func TestProxy(t *testing.T) {
	if os.Getenv("DOWNLOAD_TEST_PROXIED") != "" {
		s, _ := Open("http://releases.invalid/kvd", "kvd", Options{})
		if file, _, err := s.Feed(t.Context(), ""); err != nil || string(file) != "http://releases.invalid/kvd/kvd.feed" {
			t.Errorf("%q, %v", file, err)
		}
		return
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.RequestURI) }))
	defer proxy.Close()
	cmd := exec.Command(os.Args[0], "-test.run=^TestProxy$")
	cmd.Env = []string{"DOWNLOAD_TEST_PROXIED=1", "HTTP_PROXY=" + proxy.URL}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// allocated downloads an archive of that size over loopback, and returns how many bytes client and host have allocated.
func allocated(t testing.TB, size int64) uint64 {
	content := func() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), size) }
	sum := sha256.New()
	io.Copy(sum, content())
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(size))
		io.Copy(w, content())
	}))
	defer site.Close()
	s, _ := Open(site.URL, "kvd", Options{})
	path := filepath.Join(t.TempDir(), "part")
	defer os.Remove(path)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := s.Archive(context.Background(), feed.Archive{Path: "a", Size: size, SHA256: hex.EncodeToString(sum.Sum(nil))}, path,
		func(int64) {}); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// BenchmarkMemory reports what a download of 500 MB allocates, against one of 5 MB.
func BenchmarkMemory(b *testing.B) {
	for b.Loop() {
		small, large := allocated(b, 5e6), allocated(b, 500e6)
		b.ReportMetric(float64(large), "B/500MB")
		b.ReportMetric(float64(large)/float64(small), "times-5MB")
	}
}

func TestArchiveIsNotHeldInMemory(t *testing.T) {
	if n := allocated(t, 32<<20); n > 4<<20 {
		t.Errorf("a download of 32 MiB allocates %d bytes", n)
	}
}

func TestPlantedLinkIsReplaced(t *testing.T) {
	for name, link := range map[string]func(target, path string) error{"symbolic": os.Symlink, "hard": os.Link} {
		h, a := newHost()
		victim, path := filepath.Join(t.TempDir(), "victim"), filepath.Join(t.TempDir(), "part")
		if err := errors.Join(os.WriteFile(victim, []byte("kept"), 0o600), link(victim, path)); err != nil {
			t.Fatal(err)
		}
		err := h.open(t, "https://site/kvd", Options{}).Archive(t.Context(), a, path, func(int64) {})
		if text, _ := os.ReadFile(victim); err != nil || string(text) != "kept" {
			t.Errorf("%s: the target has %d bytes; %v", name, len(text), err)
		}
	}
}
