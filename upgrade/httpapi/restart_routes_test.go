package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

type restartable struct {
	*fake
	record *tracking.Restart
}

func (f restartable) Restart(_ context.Context, o api.RestartOptions) (string, error) {
	return "s1", f.called(fmt.Sprintf("restart %v %v %t %s", o.Members, o.Skip, o.AllowOutage, o.Note.Reason))
}

func (f restartable) Unstage(_ context.Context, o api.UnstageOptions) error {
	return f.called("cancel " + o.Restart)
}

func (f restartable) Status(ctx context.Context) (upgrade.Status, error) {
	s, err := f.fake.Status(ctx)
	s.RollingRestart = f.record
	return s, err
}

func granting(t *testing.T, u httpapi.Upgrader, rights string) http.Handler {
	c := config(staged())
	c.Upgrader, c.Authorize = u, func(_ *http.Request, r httpapi.Right) error {
		if !strings.Contains(rights, string(r)) {
			return fmt.Errorf("no right %s", r)
		}
		return nil
	}
	return handler(t, c)
}

func TestRestartRoute(t *testing.T) {
	const path = "/api/v3/system/upgrade/restart"
	for _, c := range []struct {
		rights, method, query, body string
		status                      int
		call                        string
	}{
		{"run", "POST", "", "", 202, "restart [] [] false why"},
		{"run", "POST", "", `{"members":["m2"],"skip":["busy"],"allow_outage":true}`, 202,
			"restart [m2] [busy] true why"},
		{"run", "POST", "", `{"rollout":{"waves":"1"}}`, 422, ""},
		{"run", "POST", "?members=m2", "", 422, ""},
		{"status stage abort", "POST", "", "", 403, ""},
		{"abort", "DELETE", "?id=s1", "", 204, "cancel s1"},
		{"abort", "DELETE", "?id=", "", 422, ""},
		{"status stage run", "DELETE", "?id=s1", "", 403, ""},
	} {
		f := staged()
		r := do(granting(t, restartable{fake: f}, c.rights), c.method, path+c.query, c.body, "Upgrade-Reason", "why")
		if r.StatusCode != c.status || strings.Join(f.seen(), ";") != c.call ||
			c.status == 202 && r.Header.Get("Upgrade-Run") != "s1" {
			t.Errorf("%+v: status %d, calls %q", c, r.StatusCode, f.seen())
		}
	}
}

func TestRestartIsRedacted(t *testing.T) {
	const secret = "hunter2"
	w := &tracking.Waiting{Reason: "ReadyHookNotReady", Message: secret, Do: secret}
	for _, reason := range []string{"RestartFailed", "Cancelled"} {
		f := restartable{staged(), &tracking.Restart{ID: "s1", Status: tracking.Failed, Reason: reason, Result: secret,
			Do: secret, Note: tracking.Note{Reason: secret}, Waiting: w,
			Turn: &tracking.Turn{Member: "m1", Addr: secret, Text: secret, Waiting: w},
			Cut:  &tracking.CutWork{Total: 1, Lines: []tracking.Line{{Type: "member.cut", Text: secret}}}}}
		get := func(rights string) string {
			return text(t, do(granting(t, f, rights), "GET", "/api/v3/system/upgrade/status?view=2", ""))
		}
		if body := get("status"); strings.Contains(body, secret) || !strings.Contains(body, reason) {
			t.Errorf("a reader sees %s", body)
		}
		if body := get("status run"); strings.Count(body, secret) < 10 {
			t.Errorf("an operator sees only %s", body)
		}
	}
}
