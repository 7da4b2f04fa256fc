package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A Subscriber is an [Upgrader] that supports automatic updates from a release feed, and a bake time (monitoring after
// an upgrade). The routes for these features require it. *upgrade.Orchestrator implements it.
type Subscriber interface {
	// Feed returns the operations on the release feed.
	Feed() api.Feed

	// PeerEndBake ends this member's post-upgrade monitoring. Another member requests this before it commits the
	// upgrade, which deletes the previous binaries.
	PeerEndBake(ctx context.Context) error
}

// subscribed returns an endpoint that needs the Upgrader's optional support for automatic updates and post-upgrade
// monitoring. It calls serve if the Upgrader implements Subscriber, and refuses otherwise.
func (h *Handler) subscribed(serve func(*call, Subscriber) (reply, error), rights ...Right) endpoint {
	return endpoint{rights: rights, serve: func(c *call) (reply, error) {
		s, ok := h.c.Upgrader.(Subscriber)
		if !ok {
			return reply{}, &api.Refusal{Kind: api.Unsupported, Reason: reasons.NoFeed, Message: "this server knows no feed and no bake time",
				Remedy: "Give the Upgrader of its httpapi.Config the methods of httpapi.Subscriber."}
		}
		// Fetching the feed may take longer than the server's write timeout.
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Time{})
		return serve(c, s)
	}}
}

// available serves the list of releases in the feed. It refreshes the feed only for callers with RightRun; others get a
// redacted view of the cached feed.
func (h *Handler) available(c *call, s Subscriber) (reply, error) {
	if !h.mayRun(c.r) {
		if !h.checks.take() {
			return reply{}, tooMany(maxChecks, "checks and plans of read-only callers")
		}
		defer h.checks.release()
	}
	offered, err := s.Feed().Available(c.r.Context(), h.mayRun(c.r))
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
func (h *Handler) latest(c *call, s Subscriber) (reply, error) {
	var sent latestBody
	if err := h.options(c, &sent); err != nil {
		return reply{}, err
	}
	o := api.FetchOptions{By: c.by, Note: c.note, Version: sent.Version, Skip: sent.Skip, Forget: sent.Forget,
		FetchByWave: sent.Rollout.FetchByWave}
	d, err := s.Feed().Fetch(c.r.Context(), o)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "download asked for", "version", d.Version)
	return jsonReply(http.StatusAccepted, d), nil
}

// auto serves POST auto, which sets the policy for automatic updates.
func (h *Handler) auto(c *call, s Subscriber) (reply, error) {
	var p api.FeedPolicy
	if err := h.options(c, &p); err != nil {
		return reply{}, err
	}
	p.By = c.by
	p, err := s.Feed().SetPolicy(c.r.Context(), p)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "policy set", "mode", p.Mode)
	return jsonReply(http.StatusOK, p), nil
}

// peerFeed serves the signed release feed to another member. A POST asks for a fresh copy.
func peerFeed(c *call, s Subscriber) (reply, error) {
	signed, err := s.Feed().Signed(c.r.Context(), c.r.Method == http.MethodPost)
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, signed), nil
}

// peerEndBake ends this member's bake time (post-upgrade monitoring) at another member's request.
func peerEndBake(c *call, s Subscriber) (reply, error) {
	return emptyReply(http.StatusNoContent), s.PeerEndBake(c.r.Context())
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
	return set, explainRollout(err)
}

// askFeed sends q to a feed route, with body as JSON, and decodes the response. It reports an unknown route as a server
// that is too old for feeds.
func (c *Client) askFeed(ctx context.Context, q request, body, into any) (err error) {
	if body != nil {
		q.body, err = json.Marshal(body)
		if err != nil {
			return fmt.Errorf("httpapi: encode the request: %w", err)
		}
	}
	a, err := c.ask(ctx, q)
	if no := refusalOf(err); no != nil && no.Reason == ReasonNoSuchPath {
		return &api.Refusal{Kind: api.Unsupported, Reason: reasons.NoFeed, Remedy: "Upload an archive.",
			Message: "this server has an earlier version of the library, which follows no feed"}
	}
	if err != nil {
		return err
	}
	return a.decode(into)
}
