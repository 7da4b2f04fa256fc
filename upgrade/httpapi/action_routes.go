package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// A BlobInfo is the response body of a successful upload. Digital Rebar Provision's client drpcli prints Path and Size.
type BlobInfo struct {
	Path string // the archive's digest, which is also its name in the store
	Size int64  // the archive's size in bytes

	// Staged describes the staged release. It is nil if the server is another implementation of the API.
	Staged *api.Staged `json:",omitempty"`
}

// headerRun is the response header with the ID of the run that a request started, or found in progress.
const headerRun = "Upgrade-Run"

const (
	maxHead    = 2 << 20 // maximum size of an encoded archive.Head
	maxOptions = 64 << 10
	smallTotal = time.Minute // time limit for reading a JSON body
)

// receive is the signature of Upgrader.Stage and Upgrader.Legacy.
type receive func(context.Context, io.Reader, api.StageOptions) (api.Staged, error)

// stage serves POST stage, which uploads and stores a release archive without installing it.
func (h *Handler) stage(c *call) (reply, error) { return h.upload(c, "staged", h.c.Upgrader.Stage) }

// legacy serves POST system/upgrade, which uploads an archive and starts the upgrade in one request.
func (h *Handler) legacy(c *call) (reply, error) {
	return h.upload(c, "staged and started", h.c.Upgrader.Legacy)
}

// upload validates an upload request and streams its body to receive. Only one upload is accepted at a time. done is
// the message to log on success.
func (h *Handler) upload(c *call, done string, receive receive) (reply, error) {
	if err := checkUploadHeaders(c.r); err != nil {
		return reply{}, err
	}
	digest, err := declaredDigest(c.r)
	if err != nil {
		return reply{}, err
	}
	sent, err := h.runOptions(c, rollout.Stage)
	if err != nil {
		return reply{}, err
	}

	replace := c.r.URL.Query().Get("replace")
	if replace != "" { // replacing discards the staged archive
		if err := h.permit(c.r, endpoint{rights: []Right{RightAbort}}); err != nil {
			return reply{}, err
		}
	}

	if c.r.ContentLength > h.c.MaxUpload {
		return reply{}, h.archiveTooLarge()
	}
	if c.r.ContentLength == 0 {
		return reply{}, &api.Refusal{Kind: api.Invalid, Reason: ReasonBadRequest,
			Message: "the body is empty", Remedy: "Send the archive as the body."}
	}

	select {
	case h.uploading <- struct{}{}:
		defer func() { <-h.uploading }()
	default:
		return reply{}, &api.Refusal{Kind: api.Busy, Reason: ReasonUploadInProgress,
			Message: "another upload is being received", Remedy: "Wait until it has ended, and try again."}
	}

	body := h.newBody(c, h.c.MaxUpload, h.archiveTooLarge(), h.c.UploadTotal)
	defer body.close()
	staged, err := receive(c.r.Context(), body, api.StageOptions{
		By:          c.by,
		Note:        c.note,
		Size:        c.r.ContentLength,
		Digest:      digest,
		Skip:        sent.Skip,
		Forget:      sent.Forget,
		Replace:     replace,
		FetchByWave: sent.Rollout.FetchByWave,
	})
	if err != nil {
		if body.err != nil {
			return reply{}, body.err // more specific than the Upgrader's read error
		}
		return reply{}, body.explain(err)
	}

	release := &staged.Release
	h.logChange(c, done, "archive", release.Archive,
		"version", release.Manifest.Version, "size", release.Size, "already", staged.Already)
	rep := jsonReply(http.StatusCreated, BlobInfo{Path: string(release.Archive), Size: release.Size, Staged: &staged})
	rep.flush = true
	return rep, nil
}

// run serves POST run, which starts the upgrade to the staged release.
func (h *Handler) run(c *call) (reply, error) {
	o, err := h.runOptions(c, rollout.Start)
	if err != nil {
		return reply{}, err
	}
	return h.start(c, o.ForStart())
}

// start starts the upgrade to the staged release, logs the change, and responds with the run's ID.
func (h *Handler) start(c *call, o api.StartOptions) (reply, error) {
	run, err := h.c.Upgrader.Start(c.r.Context(), o)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "started", "run", run, "plan", o.Plan, "skip", o.Skip, "allow_outage", o.AllowOutage,
		"forget", o.Forget, "pause_after", o.PauseAfter, "rollout", rollout.Flags(o.Rollout))
	return runReply(run), nil
}

// runReply returns a 202 response with the run's ID in a header.
func runReply(run string) reply {
	rep := emptyReply(http.StatusAccepted)
	rep.header[headerRun] = run
	return rep
}

// commit serves POST commit, which makes an upgrade permanent: the members delete their previous binaries.
func (h *Handler) commit(c *call) (reply, error) {
	if err := h.c.Upgrader.Commit(c.r.Context(), api.CommitOptions{By: c.by}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "committed")
	return emptyReply(http.StatusNoContent), nil
}

func (h *Handler) pause(c *call) (reply, error) {
	if err := h.c.Upgrader.Pause(c.r.Context(), api.PauseOptions{By: c.by}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "paused")
	return emptyReply(http.StatusNoContent), nil
}

func (h *Handler) resume(c *call) (reply, error) {
	if err := h.c.Upgrader.Resume(c.r.Context(), api.PauseOptions{By: c.by}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "resumed")
	return emptyReply(http.StatusNoContent), nil
}

// exec serves POST exec, for compatibility with the product Digital Rebar Provision, whose leader uses it to upgrade
// one member. Members of this library never command each other, so exec starts the upgrade of all members, unless the
// staged release is already running.
func (h *Handler) exec(c *call) (reply, error) {
	installed, err := h.c.Upgrader.Installed(c.r.Context())
	if err != nil {
		return reply{}, err
	}
	if installed {
		return emptyReply(http.StatusNoContent), nil
	}
	return h.start(c, api.StartOptions{By: c.by, Note: c.note})
}

// unstage serves DELETE stage, which discards the uploaded release and cancels any upgrade or rollback in progress.
func (h *Handler) unstage(c *call) (reply, error) {
	if err := h.c.Upgrader.Unstage(c.r.Context(), api.UnstageOptions{By: c.by, Note: c.note}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "unstaged")
	return emptyReply(http.StatusNoContent), nil
}

// schemaUnchanged serves the operator's declaration that a failed database migration changed nothing, which lets
// members on the older version serve again. It is a separate route, because older library versions would ignore an
// option of unstage, and just discard the staged release.
func (h *Handler) schemaUnchanged(c *call) (reply, error) {
	o := api.UnstageOptions{By: c.by, Note: c.note, SchemaUnchanged: c.r.URL.Query().Get("version")}
	if o.SchemaUnchanged == "" {
		return reply{}, badRequest("version is missing; it names the release whose migration has failed")
	}
	if err := h.c.Upgrader.Unstage(c.r.Context(), o); err != nil {
		return reply{}, err
	}
	h.logChange(c, "declared the schema unchanged", "version", o.SchemaUnchanged)
	return emptyReply(http.StatusNoContent), nil
}

// check responds with the results of the prerequisite checks of an upgrade, redacted for read-only callers.
func (h *Handler) check(c *call) (reply, error) {
	report, err := runCheck(h, c, h.c.Upgrader.Check)
	if err != nil {
		return reply{}, err
	}
	report.Checks = h.checksFor(c.r, foldChecks(report))
	return confirmRollout(c, jsonReply(http.StatusOK, report)), nil
}

// plan responds with a preview of what an upgrade would do, redacted for read-only callers.
func (h *Handler) plan(c *call) (reply, error) {
	report, err := runCheck(h, c, h.c.Upgrader.Plan)
	if err != nil {
		return reply{}, err
	}
	report.Problems = h.checksFor(c.r, report.Problems)
	if len(report.Data) > 0 && !h.mayRun(c.r) { // these lines contain the path of the data
		report.Data = []string{redactedNotice}
	}
	return confirmRollout(c, jsonReply(http.StatusOK, report)), nil
}

// checkOptions parses the options of a check or plan request. The body of a POST may hold an archive's head (its
// manifest, signatures and file list), so that the archive can be checked before it is uploaded.
func (h *Handler) checkOptions(c *call) (api.CheckOptions, error) {
	sent, err := h.runOptions(c, rollout.Check|rollout.Plan)
	options := sent.ForCheck()
	if err != nil {
		return options, err
	}

	query := c.r.URL.Query()
	options.Replace = query.Get("replace")
	wantsProbe, err := boolParam(query, "probe")
	if err != nil {
		return options, err
	}

	// A probe executes the new binary, so it is only for members and for callers who may start an upgrade.
	fromMember := strings.HasPrefix(c.path, peerRoutes)
	if wantsProbe {
		options.Probe = fromMember || h.mayRun(c.r)
	}

	if c.r.Method != http.MethodPost || c.r.ContentLength == 0 {
		return options, nil
	}
	keys := rejectUnknownKeys
	if fromMember {
		keys = ignoreUnknownKeys // the member may run a newer version
	}
	options.Head = new(archive.Head)
	return options, h.decode(c, maxHead, options.Head, keys)
}

// A keyPolicy determines how decode treats JSON keys that its target does not have.
type keyPolicy int

const (
	rejectUnknownKeys keyPolicy = iota
	ignoreUnknownKeys
)

// decode reads a JSON body of at most limit bytes into v.
func (h *Handler) decode(c *call, limit int64, v any, keys keyPolicy) error {
	if coding := c.r.Header.Get("Content-Encoding"); coding != "" {
		return &api.Refusal{Kind: api.Invalid, Reason: ReasonMediaType,
			Message: fmt.Sprintf("the body is sent with Content-Encoding %q", coding), Remedy: "Send plain JSON."}
	}
	if c.r.ContentLength > limit {
		return jsonTooLarge(limit)
	}

	body := h.newBody(c, limit, jsonTooLarge(limit), smallTotal)
	defer body.close()
	decoder := json.NewDecoder(body)
	if keys == rejectUnknownKeys {
		decoder.DisallowUnknownFields()
	}

	err := decodeOnlyValue(decoder, v)
	if err == nil {
		return nil
	}
	if body.err != nil {
		return body.err // more specific than the decoder's error
	}
	if errors.Is(err, io.EOF) && body.n == 0 && body.want < 0 {
		return nil // an empty body of unknown length
	}
	return &api.Refusal{Kind: api.Invalid, Reason: ReasonBadRequest,
		Message: "the body is not the JSON expected here", Remedy: readDocs, Err: err}
}

// decodeOnlyValue decodes one JSON value into v, and fails unless the input ends there.
func decodeOnlyValue(decoder *json.Decoder, v any) error {
	if err := decoder.Decode(v); err != nil {
		return err
	}

	_, err := decoder.Token()
	if err == nil {
		return errors.New("something follows the object")
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
