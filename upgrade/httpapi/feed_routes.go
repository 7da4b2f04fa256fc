package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// withoutWriteTimeout lifts the server's write timeout for serve, because fetching the feed may take longer.
func withoutWriteTimeout(serve func(*call) (reply, error)) func(*call) (reply, error) {
	return func(c *call) (reply, error) {
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Time{})
		return serve(c)
	}
}

// available serves the list of releases in the feed. It refreshes the feed only for callers with RightRun; others get a
// redacted view of the cached feed.
func (h *Handler) available(c *call) (reply, error) {
	if !h.mayRun(c.r) {
		if !h.checks.take() {
			return reply{}, tooMany(maxChecks, "checks and plans of read-only callers")
		}
		defer h.checks.release()
	}
	offered, err := h.c.Upgrader.Feed().Available(c.r.Context(), h.mayRun(c.r))
	if err != nil {
		return reply{}, err
	}
	if !h.mayRun(c.r) {
		offered = *redactFeed(&offered)
	}
	return jsonReply(http.StatusOK, offered), nil
}

// latestBody is the JSON body of POST latest.
type latestBody struct {
	Version string   `json:"version,omitempty"`
	Skip    []string `json:"skip,omitempty"`
	Forget  []string `json:"forget,omitempty"`

	Rollout struct {
		FetchByWave bool `json:"fetch_by_wave,omitempty"`
	} `json:"rollout,omitzero"`
}

// latest serves POST latest, which starts to download and stage a release from the feed.
func (h *Handler) latest(c *call) (reply, error) {
	var sent latestBody
	if err := h.options(c, &sent); err != nil {
		return reply{}, err
	}
	o := api.FetchOptions{By: c.by, Note: c.note, Version: sent.Version, Skip: sent.Skip, Forget: sent.Forget,
		FetchByWave: sent.Rollout.FetchByWave}
	d, err := h.c.Upgrader.Feed().Fetch(c.r.Context(), o)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "download asked for", "version", d.Version)
	return jsonReply(http.StatusAccepted, d), nil
}

// auto serves POST auto, which sets the policy for automatic updates.
func (h *Handler) auto(c *call) (reply, error) {
	var p api.FeedPolicy
	if err := h.options(c, &p); err != nil {
		return reply{}, err
	}
	p.By = c.by
	p, err := h.c.Upgrader.Feed().SetPolicy(c.r.Context(), p)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "policy set", "mode", p.Mode)
	return jsonReply(http.StatusOK, p), nil
}

// peerFeed serves the signed release feed to another member. A POST asks for a fresh copy.
func (h *Handler) peerFeed(c *call) (reply, error) {
	signed, err := h.c.Upgrader.Internal().PeerFeed(c.r.Context(), c.r.Method == http.MethodPost)
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, signed), nil
}

// peerEndBake ends this member's bake time (post-upgrade monitoring) at another member's request.
func (h *Handler) peerEndBake(c *call) (reply, error) {
	return emptyReply(http.StatusNoContent), h.c.Upgrader.Internal().PeerEndBake(c.r.Context())
}

// Available returns the releases that the server's release feed offers. If the caller has [RightRun], the server
// refreshes the feed first.
func (c *Client) Available(ctx context.Context) (f api.StatusFeed, err error) {
	err = c.askFeed(ctx, request{method: http.MethodPost, path: "system/upgrade/available"}, nil, &f)
	return f, err
}

// Fetch asks the cluster to download and stage a release from its feed. It returns once the request is stored; use
// [Client.Status] to follow the download. o.By, o.Note and o.Wait are ignored.
func (c *Client) Fetch(ctx context.Context, o api.FetchOptions) (d api.FeedDownload, err error) {
	q := request{method: http.MethodPost, path: "system/upgrade/latest", changes: true}
	body := latestBody{Version: o.Version, Skip: o.Skip, Forget: o.Forget}
	body.Rollout.FetchByWave = o.FetchByWave
	err = c.askFeed(ctx, q, body, &d)
	return d, err
}

// SetPolicy sets the cluster's policy for automatic updates, and returns p with defaults filled in.
func (c *Client) SetPolicy(ctx context.Context, p api.FeedPolicy) (set api.FeedPolicy, err error) {
	err = c.askFeed(ctx, request{method: http.MethodPost, path: "system/upgrade/auto", changes: true}, p, &set)
	return set, err
}

// askFeed sends q to a feed route, with body as JSON, and decodes the response.
func (c *Client) askFeed(ctx context.Context, q request, body, into any) (err error) {
	if body != nil {
		q.body, err = json.Marshal(body)
		if err != nil {
			return fmt.Errorf("httpapi: encode the request: %w", err)
		}
	}
	a, err := c.ask(ctx, q)
	if err != nil {
		return err
	}
	return a.decode(into)
}
