package httpapi_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// Retry and rollback take the same options.
func TestRetryAndRollbackOptions(t *testing.T) {
	f := staged()
	h := handler(t, config(f))
	for _, c := range []struct {
		query, body string
		want        api.RetryOptions
	}{
		{"", "", api.RetryOptions{}},
		{"?skip=a&skip=b&forget=m3&forget=m4&allow-outage=1", "", api.RetryOptions{Skip: []string{"a", "b"}, Forget: []string{"m3", "m4"}, AllowOutage: true}},
		{"?skip=a", `{"skip":["b"],"forget":["m3"],"allow_outage":true}`, api.RetryOptions{Skip: []string{"a", "b"}, Forget: []string{"m3"}, AllowOutage: true}},
		{"?allow-outage", "", api.RetryOptions{AllowOutage: true}},
		{"?allow-outage=true", `{"allow_outage":false}`, api.RetryOptions{AllowOutage: true}},
		{"?allow-outage=0", "", api.RetryOptions{}},
		{"?allow-outage=false", "", api.RetryOptions{}},
	} {
		c.want.By = "192.0.2.1"
		r := do(h, "POST", "/api/v3/system/upgrade/retry"+c.query, c.body)
		if r.StatusCode != 202 || r.Header.Get("Upgrade-Run") != "r2" || !cmp.Equal(f.retry, c.want) {
			t.Errorf("retry%s %s: %s, run %q\n%s", c.query, c.body, r.Status, r.Header.Get("Upgrade-Run"), cmp.Diff(c.want, f.retry))
		}
		want := rollbackOptions(c.want)
		r = do(h, "POST", "/api/v3/system/upgrade/rollback"+c.query, c.body)
		if r.StatusCode != 202 || r.Header.Get("Upgrade-Run") != "r3" || !cmp.Equal(f.rollback, want) {
			t.Errorf("rollback%s %s: %s, run %q\n%s", c.query, c.body, r.Status, r.Header.Get("Upgrade-Run"), cmp.Diff(want, f.rollback))
		}
	}
	before := len(f.seen())
	for _, c := range [][2]string{{"", `{"forgot":["m3"]}`}, {"", `{"plan":"5d1e90"}`}, {"?allow-outage=maybe", ""}} {
		for _, verb := range []string{"retry", "rollback"} {
			if r := do(h, "POST", "/api/v3/system/upgrade/"+verb+c[0], c[1]); r.StatusCode != 422 {
				t.Errorf("%s%s with %s: %s", verb, c[0], c[1], r.Status)
			}
		}
	}
	if n := len(f.seen()); n != before {
		t.Errorf("what was refused was done: %v", f.seen()[before:])
	}
}

func rollbackOptions(o api.RetryOptions) api.RollbackOptions {
	return api.RollbackOptions{By: o.By, Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage}
}

// Data is restored only if the request asks for it.
func TestRollbackRestoreData(t *testing.T) {
	f := staged()
	h := handler(t, config(f))
	for _, c := range []struct {
		query, body string
		want        bool
	}{{"", `{"restore_data":true}`, true}, {"", "", false}, {"?restore-data=1", "", true}, {"?restore-data=0", "", false}} {
		if r := do(h, "POST", "/api/v3/system/upgrade/rollback"+c.query, c.body); r.StatusCode != 202 || f.rollback.RestoreData != c.want {
			t.Errorf("rollback%s %s: %s, %+v", c.query, c.body, r.Status, f.rollback)
		}
	}
}

// Only rollback accepts the option that cancels a run in progress.
func TestRollbackNow(t *testing.T) {
	f := staged()
	h := handler(t, config(f))
	for _, c := range []struct {
		query, body string
		want        bool
	}{{"", "", false}, {"", `{"now":true}`, true}, {"?now=1", "", true}, {"?now", `{"now":false}`, true}, {"?now=0", `{"now":false}`, false}} {
		if r := do(h, "POST", "/api/v3/system/upgrade/rollback"+c.query, c.body); r.StatusCode != 202 || f.rollback.Now != c.want {
			t.Errorf("rollback%s %s: %s, now %v", c.query, c.body, r.Status, f.rollback.Now)
		}
	}
	for _, c := range [][2]string{{"rollback?now=later", ""}, {"rollback", `{"now":"yes"}`}, {"retry", `{"now":true}`}} {
		if r := do(h, "POST", "/api/v3/system/upgrade/"+c[0], c[1]); r.StatusCode != 422 {
			t.Errorf("%s %s: %s", c[0], c[1], r.Status)
		}
	}
}

func TestAllowOutage(t *testing.T) {
	f := staged()
	h := handler(t, config(f))
	for _, c := range [][2]string{{"?allow-outage=1", ""}, {"", `{"allow_outage":true}`}} {
		f.start = upgrade.StartOptions{}
		if r := do(h, "POST", "/api/v3/system/upgrade/run"+c[0], c[1]); r.StatusCode != 202 || !f.start.AllowOutage {
			t.Errorf("run%s with %s: %s, %+v", c[0], c[1], r.Status, f.start)
		}
	}
	for _, path := range []string{"check", "plan"} {
		f.check = api.CheckOptions{}
		if r := do(h, "GET", "/api/v3/system/upgrade/"+path+"?allow-outage=1", ""); r.StatusCode != 200 || !f.check.AllowOutage {
			t.Errorf("%s: %s, %+v", path, r.Status, f.check)
		}
	}
	for _, path := range []string{"run", "check", "plan"} {
		method := map[bool]string{true: "POST", false: "GET"}[path == "run"]
		if r := do(h, method, "/api/v3/system/upgrade/"+path+"?allow-outage=yes", ""); r.StatusCode != 422 {
			t.Errorf("%s with a value that nobody knows: %s", path, r.Status)
		}
	}
	// The single-request upgrade and exec never allow an outage.
	for _, path := range []string{"", "/exec"} {
		f.start = upgrade.StartOptions{}
		do(h, "POST", "/api/v3/system/upgrade"+path+"?allow-outage=1", "PK")
		if f.start.AllowOutage {
			t.Errorf("%q starts with an outage", path)
		}
	}
}

// Pausing requires RightAbort or RightRun. Starting any run, or committing, requires RightRun.
func TestRunControlPermissions(t *testing.T) {
	for has, want := range map[string][5]int{
		"abort":        {204, 403, 403, 403, 403},
		"run":          {204, 204, 202, 202, 204},
		"abort run":    {204, 204, 202, 202, 204},
		"status stage": {403, 403, 403, 403, 403},
		"":             {401, 401, 401, 401, 401},
	} {
		f := staged()
		c := config(f)
		c.Authorize = func(_ *http.Request, r httpapi.Right) error {
			switch {
			case has == "":
				return httpapi.ErrUnauthenticated
			case strings.Contains(has, string(r)):
				return nil
			}
			return errors.New("you may not")
		}
		h := handler(t, c)
		for i, verb := range []string{"pause", "resume", "retry", "rollback", "commit"} {
			r := do(h, "POST", "/api/v3/system/upgrade/"+verb, "")
			if now := do(h, "POST", "/api/v3/system/upgrade/rollback?now=1", "").StatusCode; has != "abort run" && now == 202 || has == "abort run" && now != 202 {
				t.Errorf("with %q, a rollback that cancels: %d", has, now)
			}
			if body := text(t, r); r.StatusCode != want[i] || verb == "pause" && r.StatusCode == 403 && !strings.Contains(body, `\"abort\" or \"run\"`) {
				t.Errorf("with %q, %s: %s %s", has, verb, r.Status, body)
			}
		}
	}
}

func TestClientRunControl(t *testing.T) {
	f := staged()
	cfg := config(f)
	cfg.Principal = func(*http.Request) string { return "jane" }
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, handler(t, cfg)).URL}, Retries: -1})
	if err := c.Pause(t.Context()); err != nil || f.pause.By != "jane" {
		t.Errorf("Pause: %v, %+v", err, f.pause)
	}
	if err := c.Resume(t.Context()); err != nil {
		t.Errorf("Resume: %v", err)
	}
	want := api.RetryOptions{By: "jane", Skip: []string{"a"}, Forget: []string{"m3", "m4"}, AllowOutage: true}
	if run, err := c.Retry(t.Context(), want); err != nil || run != "r2" || !cmp.Equal(f.retry, want) {
		t.Errorf("Retry: %s, %v\n%s", run, err, cmp.Diff(want, f.retry))
	}
	back := rollbackOptions(want)
	back.Now, back.To = true, "1.0.0+a b"
	if run, err := c.Rollback(t.Context(), back); err != nil || run != "r3" || !cmp.Equal(f.rollback, back) {
		t.Errorf("Rollback: %s, %v\n%s", run, err, cmp.Diff(back, f.rollback))
	}
	if err := c.Commit(t.Context()); err != nil || f.commit.By != "jane" {
		t.Errorf("Commit: %v, %+v", err, f.commit)
	}
	if _, err := c.Run(t.Context(), upgrade.StartOptions{AllowOutage: true}); err != nil || !f.start.AllowOutage {
		t.Errorf("Run: %v, %+v", err, f.start)
	}
	if _, err := c.Plan(t.Context(), api.CheckOptions{AllowOutage: true}); err != nil || !f.check.AllowOutage {
		t.Errorf("Plan: %v, %+v", err, f.check)
	}
	if got := strings.Join(f.seen(), " "); got != "pause resume retry rollback commit start plan" {
		t.Errorf("the server was asked for: %s", got)
	}
	f.fail = &upgrade.Refusal{Kind: upgrade.Conflict, Reason: "NotFailed", Message: "run r1 is finished", Remedy: "look"}
	_, retried := c.Retry(t.Context(), api.RetryOptions{})
	_, rolledBack := c.Rollback(t.Context(), api.RollbackOptions{})
	for verb, err := range map[string]error{"pause": c.Pause(t.Context()), "resume": c.Resume(t.Context()), "retry": retried,
		"rollback": rolledBack, "commit": c.Commit(t.Context())} {
		var no *upgrade.Refusal
		if !errors.As(err, &no) || no.Reason != "NotFailed" || no.Kind != upgrade.Conflict || no.Remedy != "look" {
			t.Errorf("%s: %v", verb, err)
		}
	}
}

// Every option of every Client call reaches the Upgrader.
func TestClientOptionsArrive(t *testing.T) {
	f := staged()
	cfg := config(f)
	cfg.Principal = func(*http.Request) string { return "jane" }
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, handler(t, cfg)).URL}, Retries: -1})
	skip, gone := []string{"store-space", "b"}, []string{"m3", "m4"}
	upload := httpapi.UploadOptions{Digest: archive.DigestOf([]byte("zip")), Skip: skip, Forget: gone, Replace: "r1"}
	uploaded := api.StageOptions{By: "jane", Size: 3, Digest: upload.Digest, Skip: skip, Forget: gone, Replace: "r1"}
	start := upgrade.StartOptions{By: "jane", Plan: "5d1e90", Skip: skip, AllowOutage: true, Forget: gone, PauseAfter: 2}
	check := api.CheckOptions{Skip: skip, AllowOutage: true, Forget: gone, Replace: "r1", Probe: true}
	for name, call := range map[string]func() (want, got any, err error){
		"Stage": func() (any, any, error) {
			_, err := c.Stage(t.Context(), strings.NewReader("zip"), 3, upload)
			return uploaded, f.upload, err
		},
		"Run": func() (any, any, error) {
			_, err := c.Run(t.Context(), start)
			return start, f.start, err
		},
		"Check": func() (any, any, error) {
			_, err := c.Check(t.Context(), check)
			return check, f.check, err
		},
		"Plan": func() (any, any, error) {
			_, err := c.Plan(t.Context(), check)
			return check, f.check, err
		},
	} {
		f.upload, f.start, f.check = api.StageOptions{}, upgrade.StartOptions{}, api.CheckOptions{}
		if want, got, err := call(); err != nil || !cmp.Equal(want, got) {
			t.Errorf("%s: %v\n%s", name, err, cmp.Diff(want, got))
		}
	}
}

// Replacing a staged archive requires RightAbort in addition to RightStage.
func TestReplaceNeedsAbort(t *testing.T) {
	c := config(staged())
	c.Authorize = func(_ *http.Request, right httpapi.Right) error {
		if right == httpapi.RightAbort {
			return errors.New("not you")
		}
		return nil
	}
	for query, want := range map[string]int{"": http.StatusCreated, "?replace=r1": http.StatusForbidden} {
		if r := do(handler(t, c), "POST", stage+query, "abc"); r.StatusCode != want {
			t.Errorf("%q: %s, want %d", query, r.Status, want)
		}
	}
}
