package download

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Options say how a Source is reached. Both may be zero.
type Options struct {
	Client    *http.Client
	TokenFile string // is read for each request
}

// A Source is where a feed is. It is safe for concurrent use.
type Source struct {
	file string // of the feed, if it is in a directory
	url  *url.URL
	web  *webClient
	age  atomic.Int64 // see CacheAge
}

// IsURL reports whether text is to be taken for an address, and not for a file.
func IsURL(text string) bool {
	lower := strings.ToLower(text)
	return strings.HasPrefix(lower, "https://") || strings.HasPrefix(lower, "http://")
}

// Open returns the source at location: the URL or path of the feed of product, or of its folder. It reads nothing.
func Open(location, product string, o Options) (*Source, error) {
	location = plaintext.Value(location)
	switch scheme, _, hasScheme := strings.Cut(location, "://"); {
	case IsURL(location):
		u, err := parseURL(location)
		if err != nil {
			return nil, err
		}
		if !strings.HasSuffix(u.Path, feed.Suffix) {
			u = u.JoinPath(product + feed.Suffix)
		}
		return &Source{url: u, web: newWebClient(u, o)}, nil
	case hasScheme && scheme != "file":
		return nil, fmt.Errorf("%.20q is not a supported feed scheme: give an https or http URL, or a directory", scheme)
	}
	file, err := filepath.Abs(strings.TrimPrefix(location, "file://"))
	if !strings.HasSuffix(file, feed.Suffix) {
		file = filepath.Join(file, product+feed.Suffix)
	}
	return &Source{file: file}, err
}

func parseURL(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return nil, errors.New("the address is not a URL like https://example.com/releases") // it may have a password in it
	}
	return u, nil
}

// String is where the feed is, for people.
func (s *Source) String() string {
	if s.url == nil {
		return s.file
	}
	return redactURL(s.url)
}

// Feed returns the file of the feed, or as much of it as shows that it is too large, and its entity tag. If that is
// still etag, file is nil. The error is a refusal.
func (s *Source) Feed(ctx context.Context, etag string) (file []byte, tag string, err error) {
	var r *response
	if s.url == nil {
		r, err = openFile(s.file, 0)
	} else {
		r, err = s.web.get(ctx, s.url, http.Header{"If-None-Match": {etag}, "Cache-Control": {"max-age=0"}})
	}
	if s.age.Store(0); err == nil {
		defer r.Close()
		s.age.Store(int64(r.age))
		if r.unchanged {
			return nil, etag, nil
		}
		file, err = io.ReadAll(io.LimitReader(r, 2*feed.MaxSize))
	}
	if err != nil {
		return nil, "", fetchRefusal(reasons.FeedUnreachable, "the feed", s.String(), err)
	}
	return file, r.etag, nil
}

// CacheAge returns for how long a cache had held the last response to Feed; 0 if it did not say.
func (s *Source) CacheAge() time.Duration { return time.Duration(s.age.Load()) }

// Archive completes the file at path, which may hold a part of a, or may not exist. progress is told how many bytes
// the file has. The error is a refusal. What has arrived is kept, unless it is wrong.
func (s *Source) Archive(ctx context.Context, a feed.Archive, path string, progress func(int64)) error {
	t := transfer{size: a.Size, digest: a.Digest(), progress: progress}
	if s.url == nil {
		t.from = filepath.Join(filepath.Dir(s.file), filepath.FromSlash(a.Path))
		t.open = func(_ context.Context, offset int64) (*response, error) { return openFile(t.from, offset) }
		return t.saveTo(ctx, path)
	}
	beside := s.url.JoinPath("..", a.Path)
	err := t.fromURL(s.web, beside).saveTo(ctx, path)
	var no *api.Refusal
	failed := errors.As(err, &no) && (no.Reason == reasons.WebPage || no.Reason == reasons.DownloadFailed)
	if failed && a.URL != "" && ctx.Err() == nil {
		u, _ := url.Parse(a.URL) // as the feed was checked
		return t.fromURL(s.web, u).saveTo(ctx, path)
	}
	return err
}

// File downloads what is at address into the empty file at path, at most limit bytes. admit, if not nil, may refuse
// the size that the source announces. The error is a refusal, unless address is no URL.
func File(ctx context.Context, address, path string, limit int64, admit func(int64) error, progress func(int64)) error {
	u, err := parseURL(address)
	if err != nil {
		return err
	}
	return transfer{limit: limit, admit: admit, progress: progress}.fromURL(newWebClient(u, Options{}), u).saveTo(ctx, path)
}

// A response is a file from offset on.
type response struct {
	io.ReadCloser
	offset    int64
	size      int64 // of the whole file; -1 if that is not known
	etag      string
	unchanged bool
	age       time.Duration // in a cache
}

type readCloser struct {
	io.Reader
	io.Closer
}

func openFile(path string, offset int64) (*response, error) {
	const remedy = "make sure that the file exists and is readable; the address of a web server begins with https://"
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() { // to open a pipe would block
		err = errors.New("it is not a regular file")
	}
	if err != nil {
		return nil, &sourceError{err: err, remedy: remedy}
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, &sourceError{err: err, remedy: remedy}
	}
	rest := io.NewSectionReader(f, offset, max(0, info.Size()-offset))
	return &response{ReadCloser: readCloser{rest, f}, offset: offset, size: info.Size()}, nil
}

// fetchRefusal says that what could not be got from where.
func fetchRefusal(reason, what, where string, err error) *api.Refusal {
	text := err.Error()
	var path *os.PathError
	if errors.As(err, &path) && path.Path == where {
		text = path.Err.Error()
	}
	no := &api.Refusal{Kind: api.NotReady, Reason: reason,
		Message: fmt.Sprintf("%s cannot be fetched from %s: %s", what, where, feed.PlainText(text)),
		Remedy:  "make sure that it exists and is reachable from this machine; to use a proxy, set HTTPS_PROXY"}
	var f *sourceError
	if errors.As(err, &f) {
		if no.Until = f.retryAt; f.remedy != "" {
			no.Remedy = f.remedy
		}
	}
	return no
}
