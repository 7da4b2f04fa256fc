package httpapi_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

var waves = tracking.Rollout{Waves: "1,5%,25%", ByZone: true, MaxDown: "10%", MaxFailures: -1}

func TestRolloutArrives(t *testing.T) {
	s, h := subscribed(t, "status stage run abort")
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, h).URL}})
	arrived := func(route string, err error, got tracking.Rollout) {
		t.Helper()
		if err != nil || got != waves {
			t.Errorf("%s: got %+v, %v", route, got, err)
		}
	}
	_, err := c.Run(t.Context(), api.StartOptions{Rollout: waves})
	arrived("run", err, s.start.Rollout)
	_, err = c.Rollback(t.Context(), api.RollbackOptions{Rollout: waves, Now: true})
	arrived("rollback", err, s.rollback.Rollout)
	_, err = c.Check(t.Context(), api.CheckOptions{Rollout: waves})
	arrived("check", err, s.check.Rollout)
	s.check = api.CheckOptions{}
	_, err = c.Plan(t.Context(), api.CheckOptions{Rollout: waves})
	arrived("plan", err, s.check.Rollout)
	p, err := c.SetPolicy(t.Context(), api.FeedPolicy{Mode: api.AutoInstall, Rollout: waves})
	arrived("auto", err, p.Rollout)
}

func TestRolloutInAQueryIsNotIgnored(t *testing.T) {
	f := staged()
	h := handler(t, config(f))
	for _, route := range []string{"run?waves=2", "rollback?max-down=2", "retry?by-zone", "plan?waves=1,5%", "check?max-failures=x"} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, httpapi.DefaultPrefix+"/system/upgrade/"+route, nil))
		if w.Code != http.StatusUnprocessableEntity || len(f.seen()) > 0 {
			t.Errorf("%s: %d %s, after %q", route, w.Code, w.Body, f.seen())
		}
	}
}

// The server here answers as 4e0a1bc does: it ignores a query that it does not know, and refuses such a body.
func TestEarlierServerKnowsNoRollout(t *testing.T) {
	var sent string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sent = r.URL.RawQuery + string(body)
		w.Header().Set("Content-Type", "application/json")
		if strings.HasPrefix(string(body), `{"rollout"`) {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
		json.NewEncoder(w).Encode(httpapi.Error{Type: string(api.Invalid), Reason: httpapi.ReasonBadRequest,
			Messages: []string{`the body is not the JSON expected here: json: unknown field "rollout"`}})
	}))
	defer s.Close()
	c, ctx := client(t, httpapi.ClientConfig{Servers: []string{s.URL}}), t.Context()
	for route, ask := range map[string]func(tracking.Rollout) (any, error){
		"run":      func(r tracking.Rollout) (any, error) { return c.Run(ctx, api.StartOptions{Rollout: r}) },
		"rollback": func(r tracking.Rollout) (any, error) { return c.Rollback(ctx, api.RollbackOptions{Rollout: r}) },
		"check":    func(r tracking.Rollout) (any, error) { return c.Check(ctx, api.CheckOptions{Rollout: r}) },
		"plan":     func(r tracking.Rollout) (any, error) { return c.Plan(ctx, api.CheckOptions{Rollout: r}) },
	} {
		var no *api.Refusal
		if _, err := ask(waves); !errors.As(err, &no) || no.Reason != "EarlierVersion" || no.Remedy == "" {
			t.Errorf("%s: got %v", route, err)
		}
		if _, err := ask(tracking.Rollout{}); err != nil || sent != "" {
			t.Errorf("%s without a rollout: sent %q, got %v", route, sent, err)
		}
	}
}
