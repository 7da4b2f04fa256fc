package httpapi

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// ReasonUploadLost is the reason code of the error that a [Client] returns if the connection breaks during an upload.
const ReasonUploadLost = reasons.UploadLost

// UploadOptions are the options of [Client.Stage].
type UploadOptions struct {
	Digest archive.Digest // the archive's digest, which the server verifies; optional
	Skip   []string       // IDs of prerequisite checks to skip
	Forget []string       // IDs of permanently lost members to exclude from the upgrade

	// Replace is the ID of a staged upgrade whose archive this upload replaces, provided that the upgrade has not
	// started.
	Replace string

	// FetchByWave lets the members of a fleet fetch the archive batch by batch during the upgrade, rather than all at
	// upload time; see api.StageOptions.
	FetchByWave bool

	// Progress, if not nil, is called repeatedly with the total number of bytes sent. It is not called after the upload
	// has returned.
	Progress func(sent int64)
}

// Stage uploads the release archive in body, and returns once it is staged: verified and stored, but not installed.
// size is its length in bytes, or -1 if unknown.
//
// The upload is retried only if nothing has been read from body. After an error, body may still be read briefly. Stage
// never closes it.
func (c *Client) Stage(ctx context.Context, body io.Reader, size int64, o UploadOptions) (api.Staged, error) {
	header, err := uploadHeader(o.Digest)
	if err != nil {
		return api.Staged{}, err
	}
	query := queryOf(rollout.Stage,
		rollout.Options{Skip: o.Skip, Forget: o.Forget, Rollout: tracking.Rollout{FetchByWave: o.FetchByWave}})
	if o.Replace != "" {
		query.Set("replace", o.Replace)
	}

	if err := c.findLiveServer(ctx); err != nil {
		return api.Staged{}, err
	}
	source := &uploadReader{from: body, progress: o.Progress}
	defer source.stop()

	retries := uploadRetries{c: c}
	for {
		server := c.server()
		answer, err := c.uploadOnce(ctx, server+"system/upgrade/stage", query, source, size, header)
		if err == nil {
			return decodeStaged(answer)
		}
		if source.wasRead() { // the reader cannot be rewound
			return api.Staged{}, source.explain(err, size)
		}
		if err := retries.prepare(ctx, server, err); err != nil {
			return api.Staged{}, err
		}
	}
}

// An uploadRetries counts the failed attempts of one upload.
type uploadRetries struct {
	c         *Client
	refreshed bool // the credentials have been refreshed
	failures  int  // temporary errors of any server
	round     int  // completed rounds, in each of which every server has failed
}

// prepare gets ready for another attempt after server has failed with err. It returns nil if one may follow, and
// otherwise the error that ends the upload.
func (r *uploadRetries) prepare(ctx context.Context, server string, err error) error {
	// Try once with fresh credentials. That does not count as a failure of the server.
	if errors.Is(err, ErrUnauthenticated) && r.c.refresh != nil && !r.refreshed {
		r.refreshed = true
		if err := r.c.refresh(ctx); err != nil {
			return fmt.Errorf("httpapi: get fresh credentials for %s: %w", server, err)
		}
		return nil
	}
	if !temporary(err) || ctx.Err() != nil {
		return err
	}

	// Try the next server immediately, until each has failed in this round.
	r.c.moveOnFrom(server)
	r.failures++
	if r.failures%len(r.c.servers) != 0 {
		return nil
	}
	return r.awaitNextRound(ctx, err)
}

// awaitNextRound backs off after every server has failed, the last one with err. It returns nil if another round may
// follow, and otherwise the error that ends the upload.
func (r *uploadRetries) awaitNextRound(ctx context.Context, err error) error {
	if r.round >= r.c.retries {
		return err
	}
	if cause := wait.For(ctx, retryDelay(r.round)); cause != nil {
		return fmt.Errorf("%w; given up: %w", err, cause)
	}
	r.round++
	return nil
}

// uploadHeader returns the request header for the upload of an archive. digest may be empty.
func uploadHeader(digest archive.Digest) (map[string]string, error) {
	header := map[string]string{"Content-Type": "application/octet-stream", "Expect": "100-continue"}
	if digest == "" {
		return header, nil
	}

	raw, err := hex.DecodeString(strings.TrimPrefix(string(digest), "sha256:"))
	if err != nil || len(raw) != 32 {
		return nil, badRequest("the digest of the archive is %q, which is not a SHA-256 digest", digest)
	}
	header["Content-Digest"] = "sha-256=:" + base64.StdEncoding.EncodeToString(raw) + ":"
	return header, nil
}

// decodeStaged returns the description of the stored release from the response to a successful upload.
func decodeStaged(a response) (api.Staged, error) {
	var info BlobInfo
	if err := a.decode(&info); err != nil {
		return api.Staged{}, err
	}
	if info.Staged == nil { // another implementation of the API
		return api.Staged{Release: archive.Release{Size: info.Size}}, nil
	}
	return *info.Staged, nil
}

// uploadOnce posts the archive in body to the URL to, without retries or failover.
func (c *Client) uploadOnce(ctx context.Context, to string, query url.Values, body *uploadReader, size int64,
	header map[string]string) (response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, body)
	if err != nil {
		return response{}, fmt.Errorf("httpapi: %w", err)
	}
	addNote(r.Header, c.note)
	r.ContentLength = size
	if size == 0 {
		r.Body = http.NoBody // with a body, a ContentLength of 0 means "unknown"
	}
	return c.send(r, query, header)
}

// An uploadReader wraps the archive being uploaded, and reports progress. The transport may keep reading after the
// response has arrived, so stop makes further reads fail.
type uploadReader struct {
	from     io.Reader
	progress func(int64)

	mu      sync.Mutex
	sent    int64
	began   bool
	stopped bool
	err     error // the read error, other than io.EOF
}

// Read implements io.Reader.
func (s *uploadReader) Read(p []byte) (int, error) {
	s.mu.Lock()
	stopped := s.stopped
	s.began = true
	s.mu.Unlock()
	if stopped {
		return 0, io.ErrClosedPipe
	}

	// The read may block, so it runs without the lock. The upload may be stopped meanwhile.
	n, err := s.from.Read(p)

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return 0, io.ErrClosedPipe
	}
	s.sent += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	if s.progress != nil && n > 0 {
		s.progress(s.sent)
	}
	return n, err
}

// stop makes further reads fail, because the HTTP transport may keep reading after the upload call has returned.
func (s *uploadReader) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
}

// wasRead reports whether reading the archive has begun. The upload can then not be retried, since it cannot rewind.
func (s *uploadReader) wasRead() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.began
}

// explain returns the error for an upload that failed with err after it had begun. It distinguishes an unreadable
// archive, a connection lost midway, and a lost response.
func (s *uploadReader) explain(err error, size int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return fmt.Errorf("httpapi: read the archive to upload, after %d bytes: %w", s.sent, s.err)
	}
	if !unreachable(err) {
		return err
	}
	lost := &api.Refusal{Kind: api.Unavailable, Reason: ReasonUploadLost, Err: err,
		Message: fmt.Sprintf("the connection was lost after %d bytes of the archive", s.sent),
		Remedy:  "Upload again; the server keeps nothing of this one."}
	if s.sent == size {
		lost.Message = "the whole archive was sent, but the reply was lost"
		lost.Remedy = "Ask for the status: it may be staged. Uploading it again does no harm."
	}
	return lost
}
