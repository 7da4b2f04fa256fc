package httpapi_test

import (
	"net/http"
	"net/http/httptest"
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

// A client with library version 0.7.0 refuses a check or plan whose rollout options are not acknowledged.
func TestRolloutInAQueryIsAcknowledged(t *testing.T) {
	h := handler(t, config(staged()))
	for _, route := range []string{"check?waves=2", "plan?by-zone"} {
		response := do(h, http.MethodGet, httpapi.DefaultPrefix+"/system/upgrade/"+route, "")
		if got := response.Header.Get("Upgrade-Rollout"); got != "1" {
			t.Errorf("%s: status %d with Upgrade-Rollout %q, want 1", route, response.StatusCode, got)
		}
	}
}
