package peer_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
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

func pair(m2 tracking.Report) decide.View {
	return decide.View{
		Self:    "m1",
		Members: []cluster.Member{{ID: "m1", Healthy: true}, {ID: "m2", Addr: "http://m2", Healthy: true}},
		Reports: map[string]tracking.Report{"m2": m2},
	}
}

func TestPauseAfterGoesByFeatures(t *testing.T) {
	features := features.OfMembers()
	for name, c := range map[string]struct {
		report         tracking.Report
		route          int // status of the route for checks
		asked, refused bool
	}{
		"it reports the feature":     {tracking.Report{Boot: "b", Features: features, FeaturesOf: "b"}, 404, false, false},
		"an earlier process did":     {tracking.Report{Boot: "c", Features: features, FeaturesOf: "b"}, 404, true, true},
		"it reports other features":  {tracking.Report{Boot: "b", Features: []string{"x"}, FeaturesOf: "b"}, 404, true, true},
		"from before the features":   {tracking.Report{Boot: "b"}, 405, true, false},
		"from before the route, too": {tracking.Report{Boot: "b"}, 404, true, true},
	} {
		asked := false
		others := askingM2(func(w http.ResponseWriter, _ *http.Request) { asked = true; w.WriteHeader(c.route) })
		if err := others.RequirePauseAfter(t.Context(), pair(c.report)); asked != c.asked || (err != nil) != c.refused {
			t.Errorf("%s: asked %v, refused with %v", name, asked, err)
		}
	}
}

// Between runs no reports are written. The features on record then give way to those of the answer.
func TestVersionsReplaceFeatures(t *testing.T) {
	for answer, want := range map[string]bool{
		`{"member":"m2","boot":"c","features":["pause-after"]}`: true,
		`{"member":"m2","boot":"c"}`:                            false,
	} {
		v := pair(tracking.Report{Boot: "b", Features: features.OfMembers(), FeaturesOf: "b"})
		askingM2(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, answer) }).Versions(t.Context(), &v)
		if got := v.Supports("m2", features.PauseAfter); got != want {
			t.Errorf("after %s: supported is %v", answer, got)
		}
	}
}
