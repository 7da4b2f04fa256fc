package httpapi_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// A subscriber is a fake with a feed, which records its calls.
type subscriber struct {
	*fake
	did []string
}

func (s *subscriber) do(what string) error { s.did = append(s.did, what); return nil }

func (s *subscriber) Feed() api.Feed { return s }

func (s *subscriber) Internal() peerapi.Operations { return s }

func (s *subscriber) PeerEndBake(context.Context) error { return s.do("end") }

func (s *subscriber) Available(_ context.Context, fresh bool) (api.StatusFeed, error) {
	if fresh {
		s.do("poll")
	}
	const source = "https://inside.example/kvd.feed"
	return api.StatusFeed{Source: source, Policy: api.FeedPolicy{Mode: "notify"},
		Problem: &tracking.Waiting{Reason: "FeedUnreachable", Message: "the feed cannot be got from " + source}}, nil
}

func (s *subscriber) Fetch(_ context.Context, o api.FetchOptions) (api.FeedDownload, error) {
	if o.FetchByWave {
		s.do("by wave")
	}
	return api.FeedDownload{Version: o.Version}, s.do("fetch")
}

func (s *subscriber) SetPolicy(_ context.Context, p api.FeedPolicy) (api.FeedPolicy, error) {
	return p, s.do("policy")
}

func (s *subscriber) PeerFeed(context.Context, bool) (peerapi.SignedFeed, error) {
	return peerapi.SignedFeed{}, s.do("pass")
}

func subscribed(t *testing.T, rights string) (*subscriber, http.Handler) {
	s := &subscriber{fake: staged()}
	return s, handler(t, httpapi.Config{Upgrader: s, Authorize: func(_ *http.Request, r httpapi.Right) error {
		if slices.Contains(strings.Fields(rights), string(r)) {
			return nil
		}
		return errors.New("you may not")
	}})
}

func TestFeedPermissions(t *testing.T) {
	for rights, want := range map[string]string{
		"status":           "",
		"status stage":     "",
		"status run":       "poll",
		"status stage run": "poll fetch policy",
		"peer":             "pass end",
	} {
		s, h := subscribed(t, rights)
		shown := text(t, do(h, "POST", pageAt+"available", ""))
		do(h, "POST", pageAt+"latest", "")
		do(h, "POST", pageAt+"auto", `{"mode":"install"}`, "Content-Type", "application/json")
		do(h, "GET", pageAt+"peer/feed", "")
		do(h, "DELETE", pageAt+"peer/bake", "")
		if got := strings.Join(s.did, " "); got != want {
			t.Errorf("with %q: %q, want %q", rights, got, want)
		}
		if strings.Contains(shown, "inside.example") != strings.Contains(rights, "run") {
			t.Errorf("with %q: %s", rights, shown)
		}
	}
}

func TestNoRequestNamesAnAddress(t *testing.T) {
	for _, route := range []string{"latest", "auto"} {
		s, h := subscribed(t, "stage run")
		r := do(h, "POST", pageAt+route, `{"url":"https://elsewhere.example"}`, "Content-Type", "application/json")
		if body := text(t, r); r.StatusCode != http.StatusUnprocessableEntity || len(s.did) > 0 {
			t.Errorf("%s: %s %s", route, r.Status, body)
		}
	}
}

func TestLatestFetchesByWave(t *testing.T) {
	s, h := subscribed(t, "stage run")
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, h).URL}, Retries: -1})
	_, err := c.Fetch(t.Context(), api.FetchOptions{FetchByWave: true})
	if err != nil || !slices.Contains(s.did, "by wave") {
		t.Errorf("%q, %v", s.did, err)
	}
}
