package download

import (
	"cmp"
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

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// Options configure access to a Source. Both fields are optional.
type Options struct {
	Client    *http.Client
	TokenFile string // file with a bearer token, read for each request
}

// A Source is the location of a feed and its archives. It is safe for concurrent use.
type Source struct {
	file string // path of the feed, if it is in a local directory
	url  *url.URL
	web  *webClient
	age  atomic.Int64 // see CacheAge
}

// IsURL reports whether text is an http or https URL, rather than a file path.
func IsURL(text string) bool {
	lower := strings.ToLower(text)
	return strings.HasPrefix(lower, "https://") || strings.HasPrefix(lower, "http://")
}

// credentialsAndHost matches the start of a URL with a user and a password, from which the scheme was omitted.
var credentialsAndHost = lazy.Regexp(`^[^/\\:]+:[^/\\]+@`)

// Open returns the source at location: the URL or path of the feed of product, or of its folder. It reads nothing.
func Open(location, product string, o Options) (*Source, error) {
	if secret.IsKey(location) {
		return nil, fmt.Errorf("the feed needs a URL or a directory: %w", secret.ErrKey)
	}

	location = strings.TrimSpace(location)
	if IsURL(location) {
		u, err := parseURL(location)
		if err != nil {
			return nil, err
		}
		if !strings.HasSuffix(u.Path, feed.Suffix) {
			u = u.JoinPath(product + feed.Suffix)
		}
		return &Source{url: u, web: newWebClient(u, o)}, nil
	}

	return openLocalFeed(location, product)
}

// openLocalFeed returns the source for the local path location. It rejects a path that looks like a mistaken URL.
func openLocalFeed(location, product string) (*Source, error) {
	scheme, _, hasScheme := strings.Cut(location, "://")
	if hasScheme && scheme != "file" {
		return nil, fmt.Errorf("%.20q is not a supported feed scheme: give an https or http URL, or a directory", scheme)
	}
	if !hasScheme && credentialsAndHost().MatchString(location) {
		return nil, errors.New("the address of the feed has no scheme: begin it with https://")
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
		// don't quote it: it may contain a password.
		return nil, errors.New("the address is not a URL like https://example.com/releases")
	}
	return u, nil
}

// String returns the location of the feed for display, without credentials.
func (s *Source) String() string {
	if s.url == nil {
		return s.file
	}
	return redactURL(s.url)
}

// Feed fetches the feed file and returns it with its entity tag. If the tag still equals etag, file is nil. An
// oversized feed is truncated to a length that feed.Open still rejects as too large. The error is an *api.Refusal.
func (s *Source) Feed(ctx context.Context, etag string) (file []byte, tag string, err error) {
	unreachable := func(err error) error {
		return fetchRefusal(reasons.FeedUnreachable, "the feed", s.String(), err)
	}

	var resp *response
	if s.url == nil {
		resp, err = openFile(s.file, 0)
	} else {
		resp, err = s.web.get(ctx, s.url, http.Header{"If-None-Match": {etag}, "Cache-Control": {"max-age=0"}})
	}
	if err != nil {
		s.age.Store(0)
		return nil, "", unreachable(err)
	}
	defer resp.Close()

	s.age.Store(int64(resp.age))
	if resp.unchanged {
		return nil, etag, nil
	}

	file, err = io.ReadAll(io.LimitReader(resp, 2*feed.MaxSize))
	if err != nil {
		return nil, "", unreachable(err)
	}
	return file, resp.etag, nil
}

// CacheAge returns the Age header of the last response to Feed, which is the time that the response had spent in a
// cache. It returns 0 if there was no such header.
func (s *Source) CacheAge() time.Duration { return time.Duration(s.age.Load()) }

// Archive downloads a to path, and resumes if the file already holds a part of it. It calls progress with the current
// size of the file. After a failure, the bytes received so far are kept unless they are known to be wrong. The error is
// an *api.Refusal.
func (s *Source) Archive(ctx context.Context, a feed.Archive, path string, progress func(int64)) error {
	t := transfer{size: a.Size, digest: a.Digest(), progress: progress}
	if s.url == nil {
		t.from = filepath.Join(filepath.Dir(s.file), filepath.FromSlash(a.Path))
		t.open = func(_ context.Context, offset int64) (*response, error) { return openFile(t.from, offset) }
		return t.saveTo(ctx, path)
	}

	besideFeed := s.url.JoinPath("..", a.Path)
	err := t.fromURL(s.web, besideFeed).saveTo(ctx, path)

	if isArchiveUnavailable(err) && a.URL != "" && ctx.Err() == nil { // a.URL is the fallback location
		u, _ := url.Parse(a.URL) // validated when the feed was parsed
		return t.fromURL(s.web, u).saveTo(ctx, path)
	}
	return err
}

// isArchiveUnavailable reports whether err means that a location does not supply the archive, so that another may.
func isArchiveUnavailable(err error) bool {
	var refusal *api.Refusal
	return errors.As(err, &refusal) && (refusal.Reason == reasons.WebPage || refusal.Reason == reasons.DownloadFailed)
}

// File downloads at most limit bytes from address into the empty file at path. If admit is not nil, it is called with
// the size that the source announces, and may reject it. The error is an *api.Refusal, unless address is not a URL.
func File(ctx context.Context, address, path string, limit int64, admit func(int64) error, progress func(int64)) error {
	u, err := parseURL(address)
	if err != nil {
		return err
	}
	return transfer{limit: limit, admit: admit, progress: progress}.fromURL(newWebClient(u, Options{}), u).saveTo(ctx, path)
}

// A response is the content of a remote or local file, starting at offset.
type response struct {
	io.ReadCloser
	offset    int64
	size      int64 // size of the whole file; -1 if unknown
	etag      string
	unchanged bool
	age       time.Duration // time spent in a cache
}

type readCloser struct {
	io.Reader
	io.Closer
}

// openFile opens the regular file at path for reading from offset.
func openFile(path string, offset int64) (*response, error) {
	const remedy = "make sure that the file exists and is readable; the address of a web server begins with https://"
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() { // opening a pipe would block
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

// fetchRefusal turns err into the user-facing error "<what> cannot be fetched from <where>". If err carries a remedy or
// a retry time, the result has them too.
func fetchRefusal(reason, what, where string, err error) *api.Refusal {
	text := err.Error()
	var path *os.PathError
	if errors.As(err, &path) && path.Path == where {
		text = path.Err.Error()
	}
	no := &api.Refusal{Kind: api.NotReady, Reason: reason,
		Message: fmt.Sprintf("%s cannot be fetched from %s: %s", what, where, feed.PlainText(text)),
		Remedy:  "make sure that it exists and is reachable from this machine; to use a proxy, set HTTPS_PROXY"}
	if f, ok := errors.AsType[*sourceError](err); ok {
		no.Until = f.retryAt
		no.Remedy = cmp.Or(f.remedy, no.Remedy)
	}
	return no
}
