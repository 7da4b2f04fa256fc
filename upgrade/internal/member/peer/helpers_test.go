package peer_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// askingM2 returns the Others of m1, whose requests to m2 go to h.
func askingM2(h http.HandlerFunc) *peer.Others {
	client := &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		h(w, r)
		return w.Result(), nil
	})}
	return peer.NewOthers("m1", peer.NewClient(client, ""), nil, slog.New(slog.DiscardHandler))
}

func pair(m2 runstate.Report) decide.View {
	return decide.View{
		Self:    "m1",
		Members: []cluster.Member{{ID: "m1", Healthy: true}, {ID: "m2", Addr: "http://m2", Healthy: true}},
		Reports: map[string]runstate.Report{"m2": m2},
	}
}
