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

// A Subscriber is an Upgrader that follows a feed, and has bake times. *upgrade.Orchestrator is one.
type Subscriber interface {
	Feed() api.Feed

	// PeerEndBake ends the bake time of this member, for another one that is about to commit.
	PeerEndBake(ctx context.Context) error
}

// subscribed returns an endpoint that needs a Subscriber.
func (h *Handler) subscribed(serve func(*call, Subscriber) (reply, error), rights ...Right) endpoint {
	return endpoint{rights: rights, serve: func(c *call) (reply, error) {
		s, ok := h.c.Upgrader.(Subscriber)
		if !ok {
			return reply{}, &api.Refusal{Kind: api.Unsupported, Reason: reasons.NoFeed, Message: "this server knows no feed and no bake time",
				Remedy: "Give the Upgrader of its httpapi.Config the methods of httpapi.Subscriber."}
		}
		// The source may take longer than the server allows for its own answers.
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Time{})
		return serve(c, s)
	}}
}

// available makes a request to the source only for those who could install what it offers.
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

// latestBody has the options of the route latest.
type latestBody struct {
	Version string   `json:"version,omitempty"`
	Skip    []string `json:"skip,omitempty"`
	Forget  []string `json:"forget,omitempty"`

	Rollout struct {
		FetchByWave bool `json:"fetch_by_wave,omitempty"`
	} `json:"rollout,omitzero"`
}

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

func peerFeed(c *call, s Subscriber) (reply, error) {
	signed, err := s.Feed().Signed(c.r.Context(), c.r.Method == http.MethodPost)
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, signed), nil
}

func peerEndBake(c *call, s Subscriber) (reply, error) {
	return emptyReply(http.StatusNoContent), s.PeerEndBake(c.r.Context())
}

// Available says what the feed offers. The server asks its source first, if the caller has the right run.
func (c *Client) Available(ctx context.Context) (f api.StatusFeed, err error) {
	err = c.askFeed(ctx, request{method: http.MethodPost, path: "system/upgrade/available"}, nil, &f)
	return f, err
}

// Fetch has the cluster download and stage a release of the feed. It returns once that is on record: the status shows
// how it goes on. The server ignores By, Note and Wait.
func (c *Client) Fetch(ctx context.Context, o api.FetchOptions) (d api.FeedDownload, err error) {
	q := request{method: http.MethodPost, path: "system/upgrade/latest", changes: true}
	body := latestBody{Version: o.Version, Skip: o.Skip, Forget: o.Forget}
	body.Rollout.FetchByWave = o.FetchByWave
	err = c.askFeed(ctx, q, body, &d)
	return d, err
}

// SetPolicy says what the cluster does by itself, and returns p with its defaults.
func (c *Client) SetPolicy(ctx context.Context, p api.FeedPolicy) (set api.FeedPolicy, err error) {
	err = c.askFeed(ctx, request{method: http.MethodPost, path: "system/upgrade/auto", changes: true}, p, &set)
	return set, explainRollout(err)
}

func (c *Client) askFeed(ctx context.Context, q request, body, into any) (err error) {
	if body != nil {
		if q.body, err = json.Marshal(body); err != nil {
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
