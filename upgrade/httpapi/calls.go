package httpapi

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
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

// ReasonUploadLost says that the connection was lost during an upload.
const ReasonUploadLost = reasons.UploadLost

// UploadOptions go with an upload.
type UploadOptions struct {
	Digest archive.Digest // of the archive, for the server to compare; may be ""
	Skip   []string       // ids of checks to go on without
	Forget []string       // members that are gone for good

	// Replace is the run whose staged archive this one replaces, unless that run has begun. A
	// server of an earlier version refuses that.
	Replace string

	// FetchByWave is that of api.StageOptions. A server of an earlier version refuses or ignores it.
	FetchByWave bool

	// Progress is told how many bytes have been sent, each time some were; may be
	// nil. It is not called after the upload has returned.
	Progress func(sent int64)
}

// Stage uploads the archive in body, and returns once it is staged. size is its length in
// bytes, or -1 if that is not known. An upload is sent again only if nothing of it was
// read. After an error body may still be read for a moment. It is never closed.
func (c *Client) Stage(ctx context.Context, body io.Reader, size int64, o UploadOptions) (api.Staged, error) {
	return c.upload(ctx, "system/upgrade/stage", body, size, o)
}

// Legacy uploads an archive and starts it, for servers that know no other way.
func (c *Client) Legacy(ctx context.Context, body io.Reader, size int64, o UploadOptions) (api.Staged, error) {
	return c.upload(ctx, "system/upgrade", body, size, o)
}

// Run starts what is staged, and returns the ID of the run. The server ignores
// StartOptions.By: it knows who asks. One with an earlier version refuses a Rollout.
func (c *Client) Run(ctx context.Context, o api.StartOptions) (string, error) {
	q := queryOf(rollout.Start, rollout.Options{Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage, Plan: o.Plan})
	body := rollout.Options{Rollout: o.Rollout, PauseAfter: max(o.PauseAfter, 0), BakeTime: o.BakeTime}
	return c.begin(ctx, "run", q, body)
}

// Retry goes on after a run that failed, and returns the id of the new one.
func (c *Client) Retry(ctx context.Context, o api.RetryOptions) (string, error) {
	q := queryOf(rollout.Retry, rollout.Options{Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage})
	return c.begin(ctx, "retry", q, rollout.Options{})
}

// Rollback goes back to the previous version, and returns the ID of the run that does it.
// A server with an earlier version does not know Now: it refuses a rollback while an
// upgrade works. It refuses RestoreData and Rollout too.
func (c *Client) Rollback(ctx context.Context, o api.RollbackOptions) (string, error) {
	q := queryOf(rollout.Rollback,
		rollout.Options{Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage, To: o.To, Now: o.Now})
	return c.begin(ctx, "rollback", q, rollout.Options{Rollout: o.Rollout, RestoreData: o.RestoreData})
}

// begin requests a run and returns its ID. New options belong in body: older servers reject unknown JSON keys, but
// ignore unknown query parameters.
func (c *Client) begin(ctx context.Context, route string, query url.Values, body rollout.Options) (string, error) {
	q := request{method: http.MethodPost, path: "system/upgrade/" + route, query: query, changes: true}
	if data, _ := json.Marshal(body); string(data) != "{}" {
		q.body = data
	}
	a, err := c.ask(ctx, q)
	return a.header.Get(headerRun), explainRollout(err)
}

// Commit gives up the way back: the programs that are kept for it are removed.
func (c *Client) Commit(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/commit", changes: true})
	return err
}

// Pause lets no further member begin its turn; a turn in flight is completed.
func (c *Client) Pause(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/pause", changes: true})
	return err
}

// Resume lets a paused run go on.
func (c *Client) Resume(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/resume", changes: true})
	return err
}

// Unstage removes what is staged, and cancels a run that works.
func (c *Client) Unstage(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodDelete, path: "system/upgrade/stage", changes: true})
	return err
}

// DeclareSchemaUnchanged retracts the NoWayBack of version in a fleet: see api.UnstageOptions.
func (c *Client) DeclareSchemaUnchanged(ctx context.Context, version string) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/schema-unchanged", changes: true,
		query: url.Values{"version": {version}}})
	if no := (*api.Refusal)(nil); errors.As(err, &no) && no.Kind == api.NotFound {
		return &api.Refusal{Kind: api.Unsupported, Reason: reasons.EarlierVersion,
			Message: "this server has an earlier version of the library, which cannot retract NoWayBack",
			Remedy:  "ask a member with a later version; or cancel the upgrade, and install a fixed release"}
	}
	return err
}

// Check asks whether an upgrade would work.
func (c *Client) Check(ctx context.Context, o api.CheckOptions) (api.CheckReport, error) {
	var report api.CheckReport
	return report, c.report(ctx, "system/upgrade/check", o, &report)
}

// Plan asks what a run would do.
func (c *Client) Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error) {
	var report api.PlanReport
	return report, c.report(ctx, "system/upgrade/plan", o, &report)
}

func (c *Client) report(ctx context.Context, path string, o api.CheckOptions, into any) error {
	q := request{method: http.MethodGet, path: path, query: queryOf(rollout.Check|rollout.Plan, rollout.Options{
		Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage, BakeTime: o.BakeTime, Rollout: o.Rollout})}
	if o.Probe {
		q.query.Set("probe", "1")
	}
	if o.Replace != "" {
		q.query.Set("replace", o.Replace)
	}
	if o.Head != nil {
		var err error
		if q.body, err = json.Marshal(o.Head); err != nil {
			return fmt.Errorf("httpapi: encode the head of the archive: %w", err)
		}
		q.method = http.MethodPost
	}
	a, err := c.ask(ctx, q)
	if err != nil {
		return err
	}
	if o.Rollout != (tracking.Rollout{}) && a.header.Get(headerRollout) == "" {
		return rolloutUnsupported()
	}
	return a.decode(into)
}

// Status asks how far an upgrade is.
func (c *Client) Status(ctx context.Context) (api.Status, error) {
	var s api.Status
	a, err := c.ask(ctx, request{method: http.MethodGet, path: statusPath, query: statusQuery()})
	if err != nil {
		return s, err
	}
	var has struct{ Status *string } // every server says that, whatever its version
	if err := a.decode(&has); err == nil && has.Status == nil {
		return s, notTheAPI("what answers is another API: it says %s", excerptOf(a.body))
	}
	return s, a.decode(&s)
}

const statusPath = "system/upgrade/status"

func statusQuery() url.Values { return url.Values{"view": {"2"}} }

// Profile asks how far an upgrade is, in the form that existing clients know. If nothing
// is staged, the refusal is of kind NotFound.
func (c *Client) Profile(ctx context.Context) (tracking.Profile, error) {
	var p tracking.Profile
	a, err := c.ask(ctx, request{method: http.MethodGet, path: statusPath})
	if err != nil {
		return p, err
	}
	return p, a.decode(&p)
}

func (c *Client) upload(ctx context.Context, path string, from io.Reader, size int64, o UploadOptions) (api.Staged, error) {
	header := map[string]string{"Content-Type": "application/octet-stream", "Expect": "100-continue"}
	if o.Digest != "" {
		raw, err := hex.DecodeString(strings.TrimPrefix(string(o.Digest), "sha256:"))
		if err != nil || len(raw) != 32 {
			return api.Staged{}, badRequest("the digest of the archive is %q, which is not a SHA-256 digest", o.Digest)
		}
		header["Content-Digest"] = "sha-256=:" + base64.StdEncoding.EncodeToString(raw) + ":"
	}
	query := queryOf(rollout.Stage,
		rollout.Options{Skip: o.Skip, Forget: o.Forget, Rollout: tracking.Rollout{FetchByWave: o.FetchByWave}})
	if o.Replace != "" {
		query.Set("replace", o.Replace)
	}
	if err := c.findLiveServer(ctx); err != nil {
		return api.Staged{}, err
	}
	source := &uploadReader{from: from, progress: o.Progress}
	defer source.stop()
	refreshed := false
	for round, asked := 0, 1; ; asked++ {
		server := c.server()
		a, err := c.uploadOnce(ctx, server+path, query, source, size, header)
		switch {
		case err == nil:
			return decodeStaged(a)
		case source.wasRead():
			return api.Staged{}, source.explain(err, size)
		case errors.Is(err, ErrUnauthenticated) && c.refresh != nil && !refreshed:
			refreshed, asked = true, asked-1
			if err := c.refresh(ctx); err != nil {
				return api.Staged{}, fmt.Errorf("httpapi: get fresh credentials for %s: %w", server, err)
			}
			continue
		case !temporary(err) || ctx.Err() != nil:
			return api.Staged{}, err
		}
		c.moveOnFrom(server)
		if asked%len(c.servers) != 0 {
			continue
		}
		if round >= c.retries {
			return api.Staged{}, err
		}
		if cause := wait.For(ctx, backoff(round)); cause != nil {
			return api.Staged{}, fmt.Errorf("%w; given up: %w", err, cause)
		}
		round++
	}
}

func decodeStaged(a response) (api.Staged, error) {
	var info BlobInfo
	if err := a.decode(&info); err != nil {
		return api.Staged{}, err
	}
	if info.Staged == nil { // another implementation of the contract
		return api.Staged{Release: archive.Release{Size: info.Size}}, nil
	}
	return *info.Staged, nil
}

func (c *Client) uploadOnce(ctx context.Context, to string, query url.Values, body *uploadReader, size int64, header map[string]string) (response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, body)
	if err != nil {
		return response{}, fmt.Errorf("httpapi: %w", err)
	}
	addNote(r.Header, c.note)
	r.ContentLength = size
	if size == 0 {
		r.Body = http.NoBody // a length of 0 beside a body means "unknown"
	}
	return c.send(r, query, header)
}

// A uploadReader hands on the archive that is uploaded. The transport may go on
// reading when the reply is there already; after stop it gets nothing more.
type uploadReader struct {
	from     io.Reader
	progress func(int64)

	mu      sync.Mutex
	sent    int64
	began   bool
	stopped bool
	err     error // of from, other than its end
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

func (s *uploadReader) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
}

func (s *uploadReader) wasRead() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.began
}

// explain says what a lost connection means for what was sent.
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
