package httpapi

import (
	"context"
	"io"
	"net/http"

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

// receive is the signature of Upgrader.Stage and Upgrader.StageAndStart.
type receive func(context.Context, io.Reader, api.StageOptions) (api.Staged, error)

// stage serves POST stage, which uploads and stores a release archive without installing it.
func (h *Handler) stage(c *call) (reply, error) { return h.upload(c, "staged", h.c.Upgrader.Stage) }

// stageAndStart serves POST system/upgrade, which uploads an archive and starts the upgrade in one request.
func (h *Handler) stageAndStart(c *call) (reply, error) {
	return h.upload(c, "staged and started", h.c.Upgrader.StageAndStart)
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
